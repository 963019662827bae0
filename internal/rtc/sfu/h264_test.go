package sfu

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pion/rtp/codecs"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// readNALs splits an Annex B clip, created with ffmpeg from testsrc, into NAL units.
func readNALs(t testing.TB, name string) (nals [][]byte) {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	for part := range bytes.SplitSeq(b, []byte{0, 0, 1}) {
		part = bytes.TrimRight(part, "\x00")
		if len(part) > 0 {
			nals = append(nals, part)
		}
	}
	if len(nals) < 10 {
		t.Fatalf("%s has %d NAL units", name, len(nals))
	}
	return nals
}

// payloads packetizes a NAL unit, fragmenting it if it is large.
func payloads(nal []byte) [][]byte {
	var p codecs.H264Payloader
	return p.Payload(200, slices.Concat([]byte{0, 0, 0, 1}, nal))
}

// countReordered returns the number of reordered frames and of all frames in a clip.
func countReordered(t *testing.T, name string) (found, frames int) {
	t.Helper()
	var r reorderDetector
	timestamp := uint32(0)
	for _, nal := range readNALs(t, name) {
		switch kind := nal[0] & 0x1f; kind {
		case 7:
			r.setSPS(nal)
			if !r.known {
				t.Fatalf("%s: the SPS %x was not read", name, nal)
			}
		case 1, 5:
			if nal[1]&0x80 != 0 { // first macroblock 0
				frames++
				timestamp += 3000
			}
			for _, payload := range payloads(nal) {
				if r.observe(payload, timestamp) {
					found++
				}
			}
		}
	}
	return found, frames
}

// B-frames are detected in real encoder output, without false positives.
func TestReordering(t *testing.T) {
	for _, tt := range []struct {
		clip            string
		atLeast, atMost int
	}{
		{"gop300.h264", 0, 0},
		{"high.h264", 0, 0},
		{"bframes.h264", 20, 40},
		{"bpyramid.h264", 15, 45},
		{"interlaced.h264", 5, 20},
	} {
		found, frames := countReordered(t, tt.clip)
		if found < tt.atLeast || found > tt.atMost {
			t.Errorf("%s: %d of %d frames are out of order, want %d to %d", tt.clip, found, frames, tt.atLeast, tt.atMost)
		}
	}
}

// Neither low-delay B slices nor reference B slices count as B-frames.
func TestReorderingIgnoresLowDelayAndReferenceSlices(t *testing.T) {
	sps := bitstream.H264SPS{FrameNumBits: 4, OrderType: 0, OrderBits: 4, FramesOnly: true}
	// first_mb 0, slice type, pps 0, frame_num 0000, pic_order_cnt_lsb.
	slice := func(header byte, kind string, order string) []byte {
		text := "1" + kind + "1" + "0000" + order + "1"
		b := []byte{header}
		for len(text)%8 != 0 {
			text += "0"
		}
		for ; text != ""; text = text[8:] {
			var v byte
			for _, c := range text[:8] {
				v = v<<1 | byte(c-'0')
			}
			b = append(b, v)
		}
		return b
	}
	const p, b = "1", "010"
	for _, tt := range []struct {
		name   string
		header byte
		kind   string
		orders []string
		want   int
	}{
		{"low delay", 0x01, b, []string{"0010", "0100", "0110"}, 0},
		{"out of order", 0x01, b, []string{"1000", "0010", "0100"}, 2},
		{"reference frame", 0x41, b, []string{"1000", "0010", "0100"}, 0},
		{"no B slice", 0x01, p, []string{"1000", "0010", "0100"}, 0},
		{"counter wraps", 0x01, b, []string{"0110", "1100", "0010", "0100"}, 0},
	} {
		r := reorderDetector{sps: sps, known: true}
		found := 0
		for i, order := range tt.orders {
			if r.observe(slice(tt.header, tt.kind, order), uint32(i)) {
				found++
			}
		}
		if found != tt.want {
			t.Errorf("%s: got %d, want %d", tt.name, found, tt.want)
		}
	}
}

func TestH264Profile(t *testing.T) {
	for _, tt := range []struct {
		profile uint8
		fmtp    string
		want    bool
	}{
		{66, "packetization-mode=1;profile-level-id=640c1f", false},
		{77, "profile-level-id=42e01f", false},
		{100, "profile-level-id=42e01f", false},
		{100, "", false},
		{110, "profile-level-id=64001f", true},
		{244, "profile-level-id=42e01f", true},
		{244, "profile-level-id=nonsense", true},
		{244, "level-asymmetry-allowed=1; Profile-Level-Id=f4001f", false},
	} {
		if got := hasUnannouncedProfile(&bitstream.H264SPS{Profile: tt.profile}, announcedH264Profile(tt.fmtp)); got != tt.want {
			t.Errorf("profile %d announced as %q: got %t, want %t", tt.profile, tt.fmtp, got, tt.want)
		}
	}
}

// FuzzH264 checks that the SPS and slice parsers do not panic.
func FuzzH264(f *testing.F) {
	for _, nal := range readNALs(f, "interlaced.h264")[:6] {
		f.Add(nal, nal)
	}
	f.Fuzz(func(_ *testing.T, sps, payload []byte) {
		var r reorderDetector
		if len(sps) > 0 {
			r.setSPS(sps)
		}
		r.known = true // even if the SPS is invalid
		for timestamp := range uint32(3) {
			r.observe(payload, timestamp)
		}
	})
}
