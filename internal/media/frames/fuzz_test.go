package frames_test

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/matroska"
	"github.com/sluicemedia/sluice/internal/media/mp4"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// FuzzAssembler checks that for arbitrary packets none is accounted for twice, a
// keyframe follows every hole, and the containers accept every track description.
//
// A packet is encoded as one byte each for the sequence number, the timestamp with
// marker bit, and the length, followed by its payload.
func FuzzAssembler(f *testing.F) {
	names := []string{frames.H264, frames.H265, frames.VP8, frames.VP9, frames.AV1, frames.Opus}
	for _, tc := range payloadCases {
		var b []byte
		var stamp byte
		for i, p := range script(tc.codec, tc.sent).send() {
			if p.Marker {
				stamp++
			}
			n := byte(len(p.Payload))
			b = append(append(b, byte(i), stamp, n), p.Payload[:n]...)
			stamp += stamp & 1
		}
		f.Add(uint8(slices.Index(names, tc.codec)), b)
	}
	f.Fuzz(func(t *testing.T, codec uint8, b []byte) {
		var packets []*packet.Packet
		for now := epoch; len(b) >= 3; now = now.Add(50 * time.Millisecond) {
			end := min(3+int(b[2]), len(b))
			packets = append(packets, &packet.Packet{
				Seq: firstSeq + uint64(b[0]), Timestamp: uint32(b[1] >> 1), Marker: b[1]&1 != 0, Payload: b[3:end:end], Arrived: now,
			})
			b = b[end:]
		}
		last, broken := uint64(0), true
		account := func(r frames.Range) {
			if r.First <= last || r.Last < r.First {
				t.Fatalf("packets %v after %d", r, last)
			}
			last = r.Last
		}
		for _, u := range newClip(names[int(codec)%len(names)]).run(t, packets) {
			for _, r := range u.Missing {
				account(r)
				broken = true
			}
			if u.Data == nil {
				continue
			}
			account(frames.Range{First: u.First, Last: u.Last})
			if broken && !u.Key || len(u.Data) == 0 {
				t.Fatalf("frame %+v cannot be decoded", u)
			}
			broken = false
			if u.Track != nil {
				checkAccepted(t, *u.Track)
			}
		}
	})
}

func checkAccepted(t *testing.T, track frames.Track) {
	t.Helper()
	m := &frames.Movie{
		Tracks: []frames.Track{track}, Sources: []io.ReaderAt{bytes.NewReader(nil)}, Samples: []frames.Sample{{Key: true}},
	}
	err := matroska.Write(io.Discard, m)
	if err == nil && track.Codec != frames.VP8 {
		err = mp4.Write(io.Discard, m)
	}
	if err != nil || track.Kind == "video" && track.Width*track.Height == 0 {
		t.Fatalf("track %+v: %v", track, err)
	}
}
