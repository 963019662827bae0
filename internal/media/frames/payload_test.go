package frames_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// script builds a clip from payloads in hexadecimal. Spaces separate packets and "|"
// separates frames.
func script(codec, text string) *clip {
	c := newClip(codec)
	for frame := range strings.SplitSeq(text, "|") {
		c.frames = append(c.frames, clipFrame{sent: []byte(frame)})
	}
	c.payloads = func(p clipFrame) (payloads [][]byte) {
		for payload := range strings.FieldsSeq(string(p.sent)) {
			payloads = append(payloads, unhex(payload))
		}
		return payloads
	}
	return c
}

var payloadCases = []struct {
	codec, name, sent string
	want              string // outline
	last              []byte // data of the last frame; nil: not compared
}{
	{frames.H264, "no sets", "6588|4188", "xx", nil},
	{frames.H264, "sets before every frame", avcSets + "6588|" + avcSets + "4188|" + avcSets + "6588", "*KdK", nil},
	{frames.H264, "sets with their own timestamp", avcSets + "|6588", "*K", nil},
	{frames.H264, "sets are repeated", avcSets + "6588|0910 6588", "*KK", prefixed("0910 " + avcSets + "6588")},
	{frames.H264, "new size", avcSets + "6588|67640016acd940a02ff97011 6588", "*K*K", nil},
	{frames.H264, "invalid SPS", "6742c01f80 68ce 6588|4188", "xx", nil},
	{frames.H264, "invalid SPS replaces valid", avcSets + "6588|6742c01f80 6588|6588", "*Kxx", nil},
	{frames.H264, "huge PPS", avcSets + "68" + strings.Repeat("ce", 3000) + " 6588", "x", nil},
	{frames.H264, "first slice missing", avcSets + "6548", "x", nil},
	{frames.H264, "recovery point", avcSets + "060601c480 4188", "*K", nil},
	{frames.H264, "fragment without start", avcSets + "7c4588", "x", nil},
	{frames.H264, "fragment without end", avcSets + "6588 7c8548", "x", nil},
	{frames.H264, "fragment started twice", avcSets + "7c8588 7cc588", "x", nil},
	{frames.H264, "unit between fragments", avcSets + "7c8588 6548 7c4588", "x", nil},
	{frames.H264, "aggregate cut off", avcSets + "7800036588", "x", nil},
	{frames.H264, "interleaved mode", avcSets + "6588 79000000026548", "x", nil},

	{frames.H265, "no VPS", hevcSPS + " 4401c1 2601af", "x", nil},
	{frames.H265, "invalid SPS", "40010c 42010101 4401c1 2601af", "x", nil},
	{frames.H265, "sets are repeated", hevcSets + "2601af|460110 620193af 620153bb", "*KK", prefixed("460110 " + hevcSets + "2601afbb")},
	{frames.H265, "half a header", hevcSets + "2601af 6001000126", "x", nil},
	{frames.H265, "PACI", hevcSets + "2601af 640100", "x", nil},
	{frames.H265, "SPS of another layer", hevcSets + "420901 2601af", "*K", nil},
	{frames.H265, "first CRA becomes BLA", hevcSets + "2a01af", "*K", prefixed(hevcSets + "2001af")},
	{frames.H265, "later CRA stays", hevcSets + "2601af|2a01af", "*KK", prefixed(hevcSets + "2a01af")},

	{frames.VP8, "no start", "00" + vp8Key, "x", nil},
	{frames.VP8, "no size", "10000000|1001", "xx", nil},

	{frames.VP9, "spatial layers", "2c0000" + vp9Key + " 28030086 240300aa", "*K", unhex(vp9Key + "86aa" + "d10c0000020000d1")},
	{frames.VP9, "superframe in a layer", "0c" + vp9Key + "|4c8486aac10102c1 4c87", "*Kd", unhex("8486aa87" + "d2010000020000010000d2")},
	{frames.VP9, "false index", "0c" + vp9Key + "|4c86c10505c1", "*Kd", unhex("86c10505c1")},
	{frames.VP9, "layer without end", "0c" + vp9Key + " 0886", "x", nil},
	{frames.VP9, "layer without start", "0c" + vp9Key + " 0486", "x", nil},
	{frames.VP9, "nine layers", "0c" + vp9Key + strings.Repeat(" 0c86", 8), "x", nil},
	{frames.VP9, "keyframe cut off", "0c" + vp9Key + "|0c824983|4c86", "*Kxx", nil},

	{frames.AV1, "delimiter and padding", "00011002780a 1808" + av1Sequence + " 103010", "*K", unhex("0a0b" + av1Sequence + "320110")},
	{frames.AV1, "extension and size", "1808" + av1Sequence + " 103010|5036 90280130", "*Kd", unhex("36280130")},
	{frames.AV1, "no sequence header", "183010", "x", nil},
	{frames.AV1, "invalid sequence header", "180800 103010", "x", nil},
	{frames.AV1, "sequence header before inter frame", "1808" + av1Sequence + " 103030", "x", nil},
	{frames.AV1, "fragment without end", "1808" + av1Sequence + " 103010 503030", "x", nil},
	{frames.AV1, "fragment without start", "1808" + av1Sequence + " 903010", "x", nil},
	{frames.AV1, "element too long", "1808" + av1Sequence + " 00033010", "x", nil},
	{frames.AV1, "wrong OBU size", "1808" + av1Sequence + " 10320210", "x", nil},

	{frames.Opus, "DTX", "fc01|f8", "*KK", unhex("f8")},
}

func TestPayloads(t *testing.T) {
	for _, tc := range payloadCases {
		t.Run(tc.codec+" "+tc.name, func(t *testing.T) {
			c := script(tc.codec, tc.sent)
			units := c.run(t, c.send())
			if got := outline(units); got != tc.want {
				t.Fatalf("got %s, want %s", got, tc.want)
			}
			if got := units[len(units)-1].Data; tc.last != nil && !bytes.Equal(got, tc.last) {
				t.Errorf("got %x, want %x", got, tc.last)
			}
		})
	}
}

func TestSizeOfTheLargestSpatialLayer(t *testing.T) {
	c := script(frames.VP9, "2e0000"+"30"+"02800168"+"050002d0"+vp9Key+" 2c030086")
	if got := c.run(t, c.send())[0].Track; got.Width != 1280 || got.Height != 720 || got.Config[1] != 31 {
		t.Errorf("got %+v, want 1280x720 at level 3.1", got)
	}
}

func TestSetsFromTheSDP(t *testing.T) {
	for _, tc := range []struct{ codec, fmtp, sets, slice string }{
		{frames.H264, "sprop-parameter-sets=%s,%s", avcSets, "6588"},
		{frames.H265, "sprop-vps=%s;sprop-sps=%s;sprop-pps=%s", hevcSets, "2601af"},
	} {
		var sets []any
		for set := range strings.FieldsSeq(tc.sets) {
			sets = append(sets, base64.StdEncoding.EncodeToString(unhex(set)))
		}
		c := script(tc.codec, tc.slice)
		c.codec.SDPFmtpLine = fmt.Sprintf(tc.fmtp, sets...)
		if got, want := c.run(t, c.send())[0].Data, prefixed(tc.sets+tc.slice); !bytes.Equal(got, want) {
			t.Errorf("%s: got %x, want %x", tc.codec, got, want)
		}
	}
}

func TestOldSetsAreEvicted(t *testing.T) {
	var sets []string
	for id := 127; id < 227; id++ {
		sets = append(sets, fmt.Sprintf("68%04x ", (id+1)<<1|1))
	}
	c := script(frames.H264, avcSets+"6588|"+strings.Join(sets, "")+"4188|6588")
	want := prefixed(avcSPS + " " + strings.Join(sets[100-31:], "") + "6588")
	if got := c.run(t, c.send())[2].Data; !bytes.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
}

func TestLeadingPicturesAreDroppedWhereDecodingBegins(t *testing.T) {
	const gop = hevcSets + "2a01af|1001af|1001af|0201af"
	c := script(frames.H265, gop+"|"+gop)
	c.times = []uint32{2, 0, 1, 3, 6, 4, 5, 7}
	if got, want := outline(c.run(t, c.send())), "*KxxdKddd"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A packet with an SPS is marked as the start of a keyframe before the picture is known.
func TestSetsBeforeEveryFrameDoNotSuppressKeyframeRequests(t *testing.T) {
	c := script(frames.H264, avcSets+"4188|"+avcSets+"4188|"+avcSets+"6588|"+avcSets+"4188")
	a := c.assembler(t)
	var got []bool
	for _, p := range c.send() {
		p.Key = p.Payload[0] == 0x67
		a.Push(p)
		drain(nil, a, p.Arrived)
		if p.Marker {
			got = append(got, a.NeedKeyframe())
		}
	}
	if want := []bool{false, true, true, false}; !slices.Equal(got, want) {
		t.Errorf("got requests %v, want %v", got, want)
	}
}

func TestUnsupportedCodecs(t *testing.T) {
	for mime, rate := range map[string]uint32{"video/H266": 90000, "video/VP8": 0, "audio/opus": 1 << 31} {
		_, err := frames.New(frames.Config{Codec: webrtc.RTPCodecCapability{MimeType: mime, ClockRate: rate}})
		if !errors.Is(err, frames.ErrCodec) {
			t.Errorf("%s at %d Hz: got %v, want ErrCodec", mime, rate, err)
		}
	}
}
