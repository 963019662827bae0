package finisher_test

import (
	"bytes"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/mp4"
	"github.com/sluicemedia/sluice/recording/spool"
)

// ffmpeg refuses a file with more than 1,024 sample entries in a track.
func TestSampleEntriesAreBounded(t *testing.T) {
	_, data, times := finish(t, spoolSpec{to: 21, edit: func(second int, runs []spool.Run) {
		for n := range runs[0].Units {
			runs[0].Units[n].Key, runs[0].Units[n].Data = true, []byte{
				0, 0, 0, 8, 0x67, 0x42, 0xe0, 0x1f, 0xda, 0x0a, 0x36, 0x40, // SPS
				0, 0, 0, 4, 0x68, 0xce, byte(1 + second), byte(1 + n), // PPS
				0, 0, 0, 2, 0x65, 0x88,
			}
		}
	}})
	entries := make(map[*frames.Track]bool)
	for _, c := range must(mp4.Read(bytes.NewReader(data), int64(len(data)))).Changes {
		entries[c.To] = true
	}
	if len(entries) != 1023 || len(times[0]) != 1050 {
		t.Errorf("got %d entries for %d frames, want 1023 for 1050", len(entries), len(times[0]))
	}
}

// Each keyframe has 31 new parameter sets of 2 KB.
func TestLargeSampleEntriesAreBounded(t *testing.T) {
	_, data, times := finish(t, spoolSpec{to: 2, edit: func(second int, runs []spool.Run) {
		for n := range runs[0].Units {
			frame := []byte{0, 0, 0, 8, 0x67, 0x42, 0xe0, 0x1f, 0xda, 0x0a, 0x36, 0x40} // SPS
			for i := range 31 {
				id := uint16(32+i) << 5                                                             // as an Exp-Golomb code of 11 bits
				frame = append(frame, 0, 0, 8, 0, 0x68, byte(id>>8), byte(id)|0x13, byte(1+second)) // PPS
				frame = append(frame, bytes.Repeat([]byte{byte(1 + n)}, 2044)...)
			}
			runs[0].Units[n].Key, runs[0].Units[n].Data = true, append(frame, 0, 0, 0, 2, 0x65, 0x88)
		}
	}})
	size := 0
	for _, c := range must(mp4.Read(bytes.NewReader(data), int64(len(data)))).Changes {
		size += len(c.To.Config)
	}
	if size < 4_000_000 || size > 4_300_000 || len(times[0]) != 100 {
		t.Errorf("got %d bytes of entries for %d frames, want about 4 MiB for 100", size, len(times[0]))
	}
}
