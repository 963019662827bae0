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
	"github.com/bluenviron/gortsplib/v5/pkg/sdpunmarshaler"
	"github.com/pion/sdp/v3"
)

// staticTypes holds the payload types that need no rtpmap (RFC 3551 section 6).
var staticTypes = map[string]string{
	"0": "PCMU/8000", "8": "PCMA/8000", "9": "G722/8000", "10": "L16/44100/2", "11": "L16/44100",
	"14": "MPA/90000", "26": "JPEG/90000", "32": "MPV/90000", "33": "MP2T/90000",
}

var rtpmapSyntax = regexp.MustCompile(`^([\w.-]{1,24})/([1-9]\d{3,6})(?:/(\d{1,2}))?`)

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
	session, err := sdpunmarshaler.Unmarshal(res.Body)
	if err != nil {
		return nil, nil, malformed("invalid SDP")
	}
	location := cmp.Or(header(res, "Content-Base"), header(res, "Content-Location"))
	if control, _ := session.Attribute("control"); strings.Contains(control, "://") {
		location = control
	}
	aggregate = requested
	if u, err := (*url.URL)(requested).Parse(location); err == nil && location != "" {
		aggregate = (*base.URL)(u)
	}
	// ONVIF marks a back channel as sendonly, but some servers mark all their tracks so.
	sections := slices.DeleteFunc(slices.Clone(session.MediaDescriptions), func(m *sdp.MediaDescription) bool {
		_, sendOnly := m.Attribute("sendonly")
		return sendOnly || m.MediaName.Media == "application"
	})
	if len(sections) == 0 {
		sections = session.MediaDescriptions
	}
	for _, kind := range []string{"video", "audio"} {
		if t := chooseTrack(sections, kind, aggregate); t != nil {
			tracks = append(tracks, t)
		}
	}
	if len(tracks) == 0 {
		return nil, nil, malformed("the SDP has neither audio nor video")
	}
	return tracks, aggregate, nil
}

// chooseTrack returns the first track of a kind with a supported codec, or else the first, or nil.
func chooseTrack(sections []*sdp.MediaDescription, kind string, aggregate *base.URL) (first *track) {
	for _, m := range sections {
		if m.MediaName.Media != kind || len(m.MediaName.Formats) == 0 {
			continue
		}
		control, _ := m.Attribute("control")
		u, _ := description.Media{Control: strings.TrimPrefix(control, "*")}.URL(aggregate)
		payloadType, err := strconv.ParseUint(m.MediaName.Formats[0], 10, 7)
		if u == nil || err != nil {
			continue
		}
		e := parseEncoding(m)
		t := &track{video: e.video, url: u, payloadType: uint8(payloadType), clock: clock{rate: int64(e.rate)}, depacketizer: newDepacketizer(e)}
		if _, lacking := t.depacketizer.(*unsupported); !lacking {
			return t
		}
		first = cmp.Or(first, t)
	}
	return first
}

// parseEncoding returns the first payload format of a section.
func parseEncoding(m *sdp.MediaDescription) encoding {
	payloadType := m.MediaName.Formats[0]
	attribute := func(key string) string {
		for _, a := range m.Attributes {
			if value, ok := strings.CutPrefix(strings.TrimSpace(a.Value), payloadType+" "); ok && a.Key == key {
				return strings.TrimSpace(value)
			}
		}
		return ""
	}
	e := encoding{video: m.MediaName.Media == "video", name: "unknown", rate: 90000, fmtp: attribute("fmtp")}
	if match := rtpmapSyntax.FindStringSubmatch(cmp.Or(attribute("rtpmap"), staticTypes[payloadType])); match != nil {
		e.name = strings.ToUpper(match[1])
		e.rate, _ = strconv.Atoi(match[2])
		e.channels, _ = strconv.Atoi(cmp.Or(match[3], "1"))
	}
	return e
}
