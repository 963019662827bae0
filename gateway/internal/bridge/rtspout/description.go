package rtspout

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
)

// profileParameter matches the only format parameters that are taken from a publisher's SDP.
var profileParameter = regexp.MustCompile(`\bprofile(-level-id|-id)?=[[:xdigit:]]{1,6}\b`)

// describe returns the SDP of a presentation.
func describe(name string, streams []*stream) string {
	b := fmt.Appendf(nil, "v=0\r\no=- 0 0 IN IP4 127.0.0.1\r\ns=%s\r\nc=IN IP4 0.0.0.0\r\nt=0 0\r\na=control:*\r\n", name)
	for _, s := range streams {
		_, codec, _ := strings.Cut(s.codec.MimeType, "/")
		rtpmap, parameters := fmt.Sprintf("%s/%d", codec, s.codec.ClockRate), profileParameter.FindAllString(s.codec.SDPFmtpLine, 1)
		switch {
		case s.carries(webrtc.MimeTypeH264):
			parameters = append(parameters, "packetization-mode=1")
		case s.carries(webrtc.MimeTypeOpus):
			rtpmap, parameters = rtpmap+"/2", []string{"sprop-stereo=1"}
		}
		parameters = append(parameters, s.parameterSets...)
		b = fmt.Appendf(b, "m=%s 0 RTP/AVP %d\r\na=control:%s\r\na=rtpmap:%[2]d %[4]s\r\n", s.kind, s.payloadType, s.control(), rtpmap)
		if len(parameters) > 0 {
			b = fmt.Appendf(b, "a=fmtp:%d %s\r\n", s.payloadType, strings.Join(parameters, ";"))
		}
	}
	return string(b)
}

// describeSets sets the parameter sets of a stream from the best layer that has them, and reports
// whether it lacks none. Some clients create their decoder from the SDP. The sets before each
// keyframe then replace these.
func describeSets(s *stream, layers []*playout.Layer) bool {
	if !s.carries(webrtc.MimeTypeH264) && !s.carries(webrtc.MimeTypeH265) {
		return true
	}
	encode := base64.StdEncoding.EncodeToString
	for _, l := range layers {
		switch vps, sps, pps := l.Track.ParameterSets(); {
		case !s.carries("video/" + l.Codec), sps == nil, pps == nil:
			continue
		case s.carries(webrtc.MimeTypeH264):
			s.parameterSets = []string{"sprop-parameter-sets=" + encode(sps) + "," + encode(pps)}
		default:
			s.parameterSets = []string{"sprop-vps=" + encode(vps), "sprop-sps=" + encode(sps), "sprop-pps=" + encode(pps)}
		}
		return true
	}
	return false
}

// payloadTypeOf returns a codec's static payload type (RFC 3551 section 6), or a dynamic one.
func payloadTypeOf(mimeType string) uint8 {
	switch strings.ToLower(mimeType) {
	case "audio/pcmu":
		return 0
	case "audio/pcma":
		return 8
	case "audio/g722":
		return 9
	case "audio/opus":
		return 97
	}
	return 96
}

// rtpInfo gives the timestamps of all streams at the time of the oldest packet (RFC 2326 section
// 12.33). Some clients would otherwise play the first packets together, although the video begins
// at a cached keyframe.
func rtpInfo(contentBase string, streams []*stream) string {
	start := time.Now()
	for _, s := range streams {
		s.mu.Lock()
		if began := s.timeline.began; !began.IsZero() && began.Before(start) {
			start = began
		}
		s.mu.Unlock()
	}
	var entries []string
	for _, s := range streams {
		if s.channels != nil {
			s.mu.Lock()
			entries = append(entries, fmt.Sprintf("url=%s%s;seq=1;rtptime=%d", contentBase, s.control(), s.timeline.at(start)))
			s.mu.Unlock()
		}
	}
	return strings.Join(entries, ",")
}
