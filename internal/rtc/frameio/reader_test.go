package frameio

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

var (
	vp8Codec  = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000}
	h264Codec = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeH264, ClockRate: 90000}
	opusCodec = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2}

	vp8Key   = []byte{0, 0, 0, 0x9d, 1, 0x2a, 160, 0, 96, 0}
	vp8Delta = []byte{1, 0, 0}
	sps      = []byte{0x67, 0x42, 0xe0, 0x1f, 0xda, 0x0a, 0x36, 0x40}
	pps      = []byte{0x68, 0xce, 0x3c, 0x80}
)

// prefixed returns NAL units with their lengths.
func prefixed(nals ...[]byte) (b []byte) {
	for _, nal := range nals {
		b = append(append(b, 0, 0, byte(len(nal)>>8), byte(len(nal))), nal...)
	}
	return b
}

// sender writes VP8 frames of two packets to a Reader's queue.
type sender struct {
	*Reader
	seq      uint64
	stamp    uint32
	requests int
}

func newSender(t *testing.T) *sender {
	t.Helper()
	s := &sender{seq: 1 << 16}
	var err error
	s.Reader, err = newReader("video", vp8Codec, func() { s.requests++ })
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *sender) packets(data []byte, firstMarker, lastMarker bool) []*packet.Packet {
	s.seq, s.stamp = s.seq+2, s.stamp+3000
	return []*packet.Packet{
		{Seq: s.seq - 1, Timestamp: s.stamp, Marker: firstMarker, Key: data[0] == 0, Payload: append([]byte{0x10}, data...)},
		{Seq: s.seq, Timestamp: s.stamp, Marker: lastMarker, Payload: []byte{0, 0xee}},
	}
}

// deliver writes packets one at a time and returns the frames that became ready.
func (s *sender) deliver(packets ...*packet.Packet) (ready []Frame) {
	for _, p := range packets {
		p.Arrived = time.Now()
		s.queue.Write(p)
		ready = append(ready, s.ready()...)
	}
	return ready
}

func (s *sender) ready() (all []Frame) {
	for f, ok := s.Poll(); ok; f, ok = s.Poll() {
		all = append(all, f)
	}
	return all
}

func (s *sender) send(data []byte) []Frame { return s.deliver(s.packets(data, false, true)...) }

// enqueue writes packets without reading.
func (s *sender) enqueue(packets ...*packet.Packet) {
	for _, p := range packets {
		p.Arrived = time.Now()
		s.queue.Write(p)
	}
}

// startedSender returns a sender whose marker bits have proved reliable.
func startedSender(t *testing.T) *sender {
	t.Helper()
	s := newSender(t)
	if got := append(s.send(vp8Key), s.send(vp8Delta)...); len(got) != 2 || got[0].Track == nil || got[0].Gap {
		t.Fatalf("got %+v, want two frames, the first with a track and no gap", got)
	}
	return s
}

func TestReaderHoldsNoFrameBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startedSender(t)
		for n := range 10 {
			if got := s.send(vp8Delta); len(got) != 1 || got[0].Time != int64(s.stamp) || got[0].Gap {
				t.Fatalf("frame %d: got %+v, want it at its last packet", n, got)
			}
		}
		s.queue.Hold()
		s.queue.Bind(nil, packet.Format{}, nil)
		if got := s.send(vp8Key); len(got) != 1 || !got[0].Gap {
			t.Errorf("after a mute: got %+v, want the keyframe at its last packet", got)
		}
	})
}

func TestReaderWakesOnlyWhenAFrameMayEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startedSender(t)
		<-s.queue.ready
		for i, c := range []struct {
			name          string
			step          uint64
			pause         time.Duration
			marker, wakes bool
		}{
			{"first", 1, 0, false, false},
			{"middle", 1, 0, false, false},
			{"after a loss", 2, 0, false, true},
			{"after a pause", 1, videoHold, false, true},
			{"last", 1, 0, true, true},
		} {
			time.Sleep(c.pause)
			s.seq += c.step
			s.enqueue(&packet.Packet{Seq: s.seq, Timestamp: s.stamp + 3000, Marker: c.marker, Payload: []byte{0, byte(i)}})
			woken := len(s.queue.ready) > 0
			if woken {
				<-s.queue.ready
			}
			if woken != c.wakes {
				t.Errorf("%s: got a wake-up %v, want %v", c.name, woken, c.wakes)
			}
		}
	})
}

func TestReaderSurvivesWrongMarkers(t *testing.T) {
	for name, marker := range map[string]bool{"on every packet": true, "on none": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSender(t)
				got := s.deliver(s.packets(vp8Key, marker, marker)...)
				for range 9 {
					got = append(got, s.deliver(s.packets(vp8Delta, marker, marker)...)...)
				}
				start := time.Now()
				last, err := s.Read(t.Context())
				if waited := time.Since(start); err != nil || waited > videoHold+videoHold/pollsPerHold {
					t.Fatalf("the last frame took %v: %v", waited, err)
				}
				got = append(got, last)
				damaged := slices.ContainsFunc(got, func(f Frame) bool { return f.Gap || !bytes.HasSuffix(f.Data, []byte{0xee}) })
				if len(got) != 10 || damaged {
					t.Errorf("got %+v, want 10 complete frames", got)
				}
			})
		})
	}
}

func TestReaderStopsTrustingMarkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startedSender(t)
		s.deliver(s.packets(vp8Delta, true, true)...)
		var got []Frame
		for _, data := range [][]byte{vp8Delta, vp8Key, vp8Delta, vp8Delta} {
			got = append(got, s.deliver(s.packets(data, true, true)...)...)
		}
		if len(got) != 2 || !got[0].Key || !got[0].Gap || len(got[1].Data) != len(vp8Delta)+1 {
			t.Errorf("got %+v, want a keyframe after a gap, and a complete frame", got)
		}
	})
}

func TestReaderResumesAtKeyframe(t *testing.T) {
	for name, interrupt := range map[string]func(*sender){
		"loss": func(s *sender) { s.deliver(s.packets(vp8Delta, false, true)[1]); time.Sleep(videoHold) },
		"mute": func(s *sender) { s.queue.Hold(); s.queue.Bind(nil, packet.Format{}, nil) },
		"skip": func(s *sender) { s.enqueue(s.packets(vp8Key, false, true)...); s.Skip() },
		"overflow": func(s *sender) {
			s.queue.limit = 10 * packetOverhead
			for range 100 {
				s.enqueue(s.packets(vp8Delta, false, true)...)
				if s.queue.size > s.queue.limit {
					t.Errorf("got %d bytes queued, want at most %d", s.queue.size, s.queue.limit)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startedSender(t)
				interrupt(s)
				if got := append(s.send(vp8Delta), s.send(vp8Delta)...); len(got) != 0 || s.requests != 1 {
					t.Fatalf("got %d frames and %d keyframe requests, want 0 and 1", len(got), s.requests)
				}
				got := append(s.send(vp8Key), s.send(vp8Delta)...)
				if len(got) != 2 || !got[0].Key || !got[0].Gap || got[0].Track != nil || got[1].Gap {
					t.Errorf("got %+v, want a keyframe after a gap with an unchanged track, and one more frame", got)
				}
			})
		})
	}
}

func TestSlowReaderUsesQueuedRetransmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startedSender(t)
		late := s.packets(vp8Delta, false, true)
		s.enqueue(s.packets(vp8Delta, false, true)...)
		time.Sleep(videoHold / 2)
		s.enqueue(late...)
		time.Sleep(time.Minute)
		if got := s.ready(); len(got) != 2 || got[0].Gap {
			t.Errorf("got %+v, want two frames without a gap", got)
		}
	})
}

func TestReaderTimeDoesNotWrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSender(t)
		s.stamp = math.MaxUint32 - 4000
		got := append(s.send(vp8Key), s.send(vp8Delta)...)
		const mute = 10 * 3600 * 90000 // more than half of the range
		s.queue.Hold()
		time.Sleep(10 * time.Hour)
		s.stamp += mute
		got = slices.Concat(got, s.send(vp8Key), s.send(vp8Delta))
		for i, want := range []int64{0, 3000, mute + 6000, mute + 9000} {
			want += math.MaxUint32 - 1000
			if got[i].Time != want {
				t.Errorf("frame %d: got time %d, want %d", i, got[i].Time, want)
			}
		}
	})
}

// publish adds a Source to a new room and taps its track.
func publish(t *testing.T, src *Source) (*sfu.Rooms, *sfu.Track, *Reader) {
	t.Helper()
	rooms := sfu.NewRooms(sfu.Config{}, slog.New(slog.DiscardHandler))
	t.Cleanup(rooms.Close)
	t.Cleanup(src.Close)
	claim, err := rooms.Publish("room", "main", sfu.ClaimConfig{})
	if err != nil {
		t.Fatal(err)
	}
	track, err := claim.AddTrack(src.TrackConfig(), src)
	if err = errors.Join(err, claim.Start()); err != nil {
		t.Fatal(err)
	}
	r, err := Tap(track, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return rooms, track, r
}

func TestTapGetsNothingMuted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := NewSource(opusCodec, nil, nil)
		rooms, _, r := publish(t, src)
		for n, muted := range []bool{false, true, false} {
			_, err := rooms.Mute("room", "main", sfu.Muted{Audio: muted})
			if err = errors.Join(err, src.WriteFrame(uint32(n*960), []byte{0xf8, byte(n)})); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			f, err := r.Read(ctx)
			cancel()
			if (err != nil) != muted || !muted && (f.Data[1] != byte(n) || f.Gap != (n == 2)) {
				t.Errorf("packet %d, muted %v: got %+v, %v", n, muted, f, err)
			}
		}
		time.AfterFunc(time.Second, r.Close)
		if _, err := r.Read(t.Context()); !errors.Is(err, io.EOF) {
			t.Errorf("got %v after Close, want EOF", err)
		}
	})
}
