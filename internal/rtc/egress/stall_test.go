package egress

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// stallingSource writes a frame every 20 ms. The frames of a stall are captured but not written.
type stallingSource struct {
	*track
	stream *Stream
	frames uint64
	held   []*packet.Packet
}

const stallingInterval = 20 * time.Millisecond

func (s *stallingSource) run(d time.Duration, isStalled bool) {
	for range d / stallingInterval {
		timestamp, _ := s.Clock(time.Now())
		p := s.packet(base+s.frames, timestamp, fmt.Sprint(s.frames))
		p.Key, p.Marker = s.frames%100 == 0, true
		s.frames++
		if isStalled {
			s.held = append(s.held, p)
		} else {
			s.stream.Write(p)
		}
		time.Sleep(stallingInterval)
	}
}

func (s *stallingSource) writeHeld() {
	for _, p := range s.held {
		s.stream.Write(p)
	}
	s.held = nil
}

func TestOverdueVideoIsStampedWithItsArrival(t *testing.T) {
	for name, resume := range map[string]func(*stallingSource){
		"the same source continues": (*stallingSource).writeHeld,
		"the viewer asks for the cache first": func(s *stallingSource) {
			var cache []*packet.Packet
			for seq := range s.frames - uint64(len(s.held)) {
				cache = append(cache, s.Packet(base+seq))
			}
			s.stream.Bind(s.track, videoFormat, cache)
			s.writeHeld()
		},
		"another source begins at an earlier keyframe": func(s *stallingSource) {
			other := newTrack(90000)
			other.publisher, other.epoch = 1, s.epoch
			s.stream.Bind(other, videoFormat, nil)
			for seq := range s.frames {
				s.stream.Write(s.Packet(base + seq))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, v, client := start(t, gcm, defaultStreams())
				source := &stallingSource{track: newTrack(90000), stream: v.Stream("video")}
				source.stream.Bind(source.track, videoFormat, nil)
				source.run(1500*time.Millisecond, false)
				before := client.takeRTP(videoSSRC)
				source.run(5*time.Second, true)
				now, _ := source.Clock(time.Now())
				resume(source)
				source.run(time.Second, false)

				after, previous := client.takeRTP(videoSSRC), before[len(before)-1]
				for _, p := range after {
					if p.Timestamp < now-90 || p.Timestamp <= previous.Timestamp || p.SequenceNumber != previous.SequenceNumber+1 {
						t.Fatalf("got packet %d at %d after %d at %d, want the next one, and not before %d", p.SequenceNumber, p.Timestamp, previous.SequenceNumber, previous.Timestamp, now)
					}
					previous = p
				}
				if got, want := previous.Timestamp, source.Packet(base+source.frames-1).Timestamp; got != want {
					t.Errorf("got the live timestamp %d, want the source's %d", got, want)
				}
			})
		})
	}
}

func TestPacketFromBeforeAStallIsRepeatedAsItWas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, v, client := start(t, gcm, defaultStreams())
		source := &stallingSource{track: newTrack(90000), stream: v.Stream("video")}
		source.stream.Bind(source.track, plainFormat, nil)
		source.run(time.Second, false)
		sent := client.takeRTP(videoSSRC)
		last := sent[len(sent)-1]
		source.run(1200*time.Millisecond, true)
		source.writeHeld()
		client.takeRTP(videoSSRC)
		client.nack(v, videoSSRC, last.SequenceNumber)
		if got := client.takeRTP(videoSSRC); len(got) == 0 || got[0].Timestamp != last.Timestamp {
			t.Errorf("got %v, want the packet with the timestamp %d", got, last.Timestamp)
		}
	})
}

func TestOverdueAudioIsSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, v, client := start(t, gcm, defaultStreams())
		source := &stallingSource{track: newTrack(48000), stream: v.Stream("audio")}
		source.stream.Bind(source.track, packet.Format{PayloadType: 111, ClockRate: 48000}, nil)
		source.run(time.Second, false)
		before := client.takeRTP(audioSSRC)
		source.run(5*time.Second, true)
		now, _ := source.Clock(time.Now())
		source.writeHeld()
		got := client.takeRTP(audioSSRC)
		if len(got) == 0 || now-got[0].Timestamp > 48000 || got[0].SequenceNumber != before[len(before)-1].SequenceNumber+1 {
			t.Fatalf("got %d packets, want those of the last second without a gap in their numbers", len(got))
		}

		// A source that stays late is heard again.
		source.run(3*time.Second, true)
		for _, p := range source.held[:2*maxSkipping/stallingInterval] {
			source.stream.Write(p)
			time.Sleep(stallingInterval)
		}
		if got, want := len(client.takeRTP(audioSSRC)), int(maxSkipping/stallingInterval); got != want {
			t.Errorf("got %d packets of a source that stays late, want %d", got, want)
		}
	})
}
