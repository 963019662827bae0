package nalu

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h265"
)

func TestTypes(t *testing.T) {
	if got := H264Type([]byte{0x65}); got != h264.NALUTypeIDR {
		t.Errorf("got %v, want IDR", got)
	}
	if got := H265Type([]byte{0x43}); got != h265.NALUType_SPS_NUT {
		t.Errorf("got %v, want SPS", got)
	}
}

func TestSplit(t *testing.T) {
	const failure = "an error"
	for frame, want := range map[string]string{
		"": "[]",
		"\x00\x00\x00\x02ab\x00\x00\x00\x00\x00\x00\x00\x01c": `["ab" "c"]`,
		"\x00\x00\x00\x07a\x00\x00\x00\x01b\x00":              `["a" "b\x00"]`,
		"\x00\x00\x00\x01a\x00":                               failure,
		"\x00\x00\x00\x02a":                                   failure,
		"\xff\xff\xff\xffa":                                   failure,
	} {
		nals, err := Split([]byte(frame))
		got := fmt.Sprintf("%q", nals)
		if err != nil {
			got = failure
		}
		if got != want {
			t.Errorf("%q: got %s, want %s", frame, got, want)
		}
	}
	for count, want := range map[int]bool{maxUnits: true, maxUnits + 1: false} {
		if _, err := Split(bytes.Repeat(Append(nil, []byte{1}), count)); (err == nil) != want {
			t.Errorf("%d units: got %v, want success %t", count, err, want)
		}
	}
}

func TestAnnexB(t *testing.T) {
	for stream, want := range map[string]string{
		"no start code": "[]",
		"x\x00\x00\x01ab\x00\x00\x00\x01\x00\x00\x01c\x00": `["ab" "c"]`,
	} {
		if got := fmt.Sprintf("%q", slices.Collect(AnnexB([]byte(stream)))); got != want {
			t.Errorf("%q: got %s, want %s", stream, got, want)
		}
	}
}

// FuzzUnits reads its input as a frame and as a byte stream.
func FuzzUnits(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x01a\x00\x00\x00\x00\x00\x00\x00\x05b\x00\x00\x01c"))
	f.Fuzz(func(t *testing.T, data []byte) {
		nals, _ := Split(data)
		for _, nal := range slices.AppendSeq(nals, AnnexB(data)) {
			if got, rest, ok := Cut(Append(nil, nal)); !ok || !bytes.Equal(got, nal) || len(rest) > 0 {
				t.Errorf("got %q and %q, want %q", got, rest, nal)
			}
		}
	})
}
