package rtsp

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/description"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// staticTypes holds the payload types that need no rtpmap (RFC 3551 section 6).
var staticTypes = map[string]string{
	"0": "PCMU/8000", "2": "G726-32/8000", "8": "PCMA/8000", "9": "G722/8000", "10": "L16/44100/2", "11": "L16/44100",
	"14": "MPA/90000", "26": "JPEG/90000", "32": "MPV/90000", "33": "MP2T/90000",
}

var rtpmapSyntax = regexp.MustCompile(`^([\w.-]{1,24})(?:/([1-9]\d{3,6})(?:/([1-9]\d?))?)?`)

// maxFormats is how many payload types of a section are considered.
const maxFormats = 8

// encoding is a payload format, as the SDP describes it.
type encoding struct {
	video          bool
	name           string // in upper case
	rate, channels int
	fmtp           string
}

// parameter returns a format parameter, or "".
func (e encoding) parameter(name string) string {
	for pair := range strings.SplitSeq(e.fmtp, ";") {
		if key, value, _ := strings.Cut(strings.TrimSpace(pair), "="); strings.EqualFold(key, name) {
			return value
		}
	}
	return ""
}

// parseDescription returns the tracks of a response to DESCRIBE, video first, and the URL that
// controls them together (RFC 2326 appendix C.1.1).
func parseDescription(requested *base.URL, res *base.Response) (tracks []*track, aggregate *base.URL, err error) {
	session, media := parseSDP(string(res.Body))
	location := cmp.Or(header(res, "Content-Base"), header(res, "Content-Location"))
	if control := cmp.Or(session.values("control")...); strings.Contains(control, "://") {
		location = control
	}
	aggregate = requested
	if u, err := (*url.URL)(requested).Parse(location); err == nil && location != "" {
		aggregate = (*base.URL)(u)
	}
	// ONVIF marks a back channel as sendonly, but some servers mark all their tracks so.
	sections := slices.DeleteFunc(slices.Clone(media), func(m *sdpSection) bool {
		return m.kind != "video" && (m.kind != "audio" || m.values("sendonly") != nil)
	})
	if !slices.ContainsFunc(sections, func(m *sdpSection) bool { return m.values("sendonly") == nil }) {
		sections = media
	}
	for _, kind := range []string{"video", "audio"} {
		if t := chooseTrack(sections, kind, aggregate); t != nil {
			if t.name == transportStreamName {
				return []*track{t}, aggregate, nil
			}
			t.hasOthers = slices.ContainsFunc(sections, func(m *sdpSection) bool { return m.kind == kind && m != t.section })
			tracks = append(tracks, t)
		}
	}
	if len(tracks) == 0 {
		return nil, nil, malformed("the SDP has neither audio nor video")
	}
	return tracks, aggregate, nil
}

// chooseTrack returns the first track of a kind with a supported codec, or else the first, or nil.
func chooseTrack(sections []*sdpSection, kind string, aggregate *base.URL) (first *track) {
	for _, m := range sections {
		u, _ := description.Media{Control: strings.TrimPrefix(cmp.Or(m.values("control")...), "*")}.URL(aggregate)
		if m.kind != kind || u == nil {
			continue
		}
		for _, format := range m.formats {
			payloadType, _ := strconv.ParseUint(format, 10, 7) // the packets correct a wrong one
			t := newTrack(u, m, uint8(payloadType))
			if isSupported(t.depacketizer) {
				return t
			}
			first = cmp.Or(first, t)
		}
	}
	return first
}

// parseEncoding returns the format of a payload type. If the section does not describe it, known
// is false, and video is taken for H264.
func parseEncoding(m *sdpSection, payloadType uint8) (e encoding, known bool) {
	number := strconv.Itoa(int(payloadType))
	e = encoding{name: "unknown", rate: 8000, channels: 1, fmtp: m.ofFormat("fmtp", number)}
	if m.kind == "video" {
		e.video, e.name, e.rate = true, frames.H264, 90000
	}
	match := rtpmapSyntax.FindStringSubmatch(cmp.Or(m.ofFormat("rtpmap", number), staticTypes[number]))
	if match == nil {
		return e, false
	}
	rate, _ := strconv.Atoi(match[2]) // 0 if it is missing
	channels, _ := strconv.Atoi(match[3])
	e.name, e.rate, e.channels = strings.ToUpper(match[1]), cmp.Or(rate, e.rate), cmp.Or(channels, 1)
	return e, true
}
