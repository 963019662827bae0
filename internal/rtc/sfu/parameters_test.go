package sfu

import (
	"bytes"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

func TestParameterSets(t *testing.T) {
	p := parameterSets{codec: bitstream.H264}
	if p.missing(1) != nil {
		t.Error("got parameter sets before any were stored")
	}
	p.fromSDP(webrtc.RTPCodecCapability{SDPFmtpLine: "packetization-mode=1; sprop-parameter-sets=Z0LAHg==,aM48gA==,!!;x=y"})
	want := []byte("\x78\x00\x04\x67\x42\xc0\x1e\x00\x04\x68\xce\x3c\x80")
	if got := p.missing(1); !bytes.Equal(got, want) {
		t.Errorf("from the SDP: got % x, want % x", got, want)
	}
	p.observe(&bitstream.NALs{SPS: []byte("\x67s"), PPS: p.pps}, 7)
	if p.missing(7) != nil {
		t.Error("got a repeat of sets that came with the frame")
	}
	if got := p.missing(8); !bytes.Equal(got, []byte("\x78\x00\x02\x67s\x00\x04\x68\xce\x3c\x80")) {
		t.Errorf("after a new SPS: got % x", got)
	}
	p.observe(&bitstream.NALs{PPS: make([]byte, maxParameterSets)}, 8)
	if p.missing(9) != nil {
		t.Error("got an oversized packet")
	}

	p = parameterSets{codec: bitstream.H265}
	p.observe(&bitstream.NALs{SPS: []byte("\x42\x01s"), PPS: []byte("\x44\x01p")}, 1)
	if p.missing(2) != nil {
		t.Error("H265 without VPS")
	}
	p.observe(&bitstream.NALs{VPS: []byte("\x40\x01v")}, 1)
	got := p.missing(2)
	if s := bitstream.ScanH265(got); string(s.VPS) != "\x40\x01v" || string(s.SPS) != "\x42\x01s" || string(s.PPS) != "\x44\x01p" {
		t.Errorf("H265: got % x", got)
	}
}

// FuzzParameterSets checks that the aggregation packet parses back to the same sets.
func FuzzParameterSets(f *testing.F) {
	for _, s := range []string{"", "\x65i", "\x78\x00\x02\x67s\x00\x02\x68p", "\x60\x01\x00\x03\x40\x01v\x00\x03\x42\x01s\x00\x03\x44\x01p"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for c, scan := range map[bitstream.Codec]func([]byte) bitstream.NALs{bitstream.H264: bitstream.ScanH264, bitstream.H265: bitstream.ScanH265} {
			s := scan(b)
			p := parameterSets{codec: c}
			p.observe(&s, 1)
			if sets := p.missing(2); sets != nil {
				if again := scan(sets); !bytes.Equal(again.SPS, s.SPS) || !bytes.Equal(again.PPS, s.PPS) {
					t.Errorf("% x became % x", b, sets)
				}
			}
		}
	})
}
