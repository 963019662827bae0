package egress

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// The keyframe that a catch-up skips to directly follows the last frame sent, even
// after an earlier source change.
func TestTimestampSkipAfterLayerSwitch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plane, v, client := start(t, gcm, defaultStreams())
		s := v.Stream("video")
		low, high := newTrack(90000), newTrack(90000)
		s.Bind(low, videoFormat, nil)
		s.Write(low.key(1<<16, 0, "low"))
		time.Sleep(900 * time.Millisecond)
		s.Unbind(low)
		var backlog []*packet.Packet
		for n := range uint64(54) { // two packets a frame
			p := high.packet(1<<17+n, uint32(n/2)*3000, strings.Repeat("h", 1100))
			p.Marker = n%2 == 1
			backlog = append(backlog, p)
		}
		backlog[0].Key = true
		s.Bind(high, videoFormat, backlog)
		time.Sleep(paceTick)
		synctest.Wait()
		s.Write(high.key(1<<17+54, 27*3000, "key"))
		time.Sleep(time.Second)
		synctest.Wait()
		got := client.takeRTP(videoSSRC)
		n := len(got)
		if n < 3 || n > 30 || string(got[n-1].Payload) != "key" {
			t.Fatalf("got %d packets, want a few of the backlog and the keyframe", n)
		}
		if ticks := int32(got[n-1].Timestamp - got[n-2].Timestamp); ticks < 1 || ticks > 9000 {
			t.Errorf("the keyframe is %d ticks after what was sent before it, want it at once", ticks)
		}
		_ = plane.Close()
	})
}

// The first source keeps its timestamps, so a frame has the same one in every session.
// After a source change, Offset gives the mapping.
func TestTimestampOffset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, v, client := start(t, gcm, defaultStreams())
		s := v.Stream("video")
		first, second := newTrack(90000), newTrack(90000)
		s.Bind(first, videoFormat, nil)
		if _, ok := s.Offset(); ok {
			t.Error("got an offset before anything was sent")
		}
		s.Write(first.key(1<<16, 4_000_000_000, "a"))
		got := client.takeRTP(videoSSRC)
		if offset, ok := s.Offset(); offset != 0 || !ok {
			t.Errorf("of the first source: got %d, %t, want 0", offset, ok)
		}
		time.Sleep(40 * time.Millisecond)
		s.Unbind(first)
		if _, ok := s.Offset(); ok {
			t.Error("got an offset without a source")
		}
		s.Bind(second, videoFormat, nil)
		s.Write(second.key(1<<17, 5000, "b"))
		got = append(got, client.takeRTP(videoSSRC)...)
		if len(got) != 2 || got[0].Timestamp != 4_000_000_000 {
			t.Fatalf("got %v", got)
		}
		if offset, ok := s.Offset(); !ok || got[1].Timestamp-offset != 5000 || offset == 0 {
			t.Errorf("of the second source: got %d, %t for %d sent as %d", offset, ok, 5000, got[1].Timestamp)
		}
	})
}

// Layers of one publisher share a clock, so the timestamp step between them is the
// capture interval regardless of network delay. An implausible clock is ignored.
func TestTimestampAcrossLayerSwitch(t *testing.T) {
	for _, c := range []struct {
		name     string
		captured time.Duration // capture interval according to the clocks
		want     time.Duration // interval in the outgoing timestamps
	}{
		{"one clock", 40 * time.Millisecond, 40 * time.Millisecond},
		{"captured before the last frame sent", -20 * time.Millisecond, 0},
		{"another publisher's clock", time.Hour, 90 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, v, client := start(t, gcm, defaultStreams())
				s := v.Stream("video")
				low, high := newTrack(90000), newTrack(90000)
				high.epoch = low.epoch.Add(-10 * time.Second) // its timestamps are ahead
				stamp := func(src *track, at time.Duration) uint32 {
					return uint32(int64(low.epoch.Add(at).Sub(src.epoch).Seconds() * 90000))
				}
				time.Sleep(time.Second)
				s.Bind(low, videoFormat, nil)
				// Both frames are delayed in the network.
				first := low.packet(1<<16, stamp(low, time.Second), "low")
				first.Key, first.Arrived = true, low.epoch.Add(time.Second+10*time.Millisecond)
				time.Sleep(10 * time.Millisecond)
				s.Write(first)
				time.Sleep(90 * time.Millisecond)
				s.Unbind(low)
				s.Bind(high, videoFormat, nil)
				second := high.packet(1<<17, stamp(high, time.Second+c.captured), "high")
				second.Key, second.Arrived = true, time.Now()
				s.Write(second)
				got := client.takeRTP(videoSSRC)
				if len(got) != 2 || got[1].SequenceNumber != got[0].SequenceNumber+1 {
					t.Fatalf("got %v", got)
				}
				ticks := int32(got[1].Timestamp - got[0].Timestamp)
				if want := max(1, int32(c.want.Seconds()*90000)); ticks < want-2 || ticks > want+2 {
					t.Errorf("the second frame is %d ticks after the first, want %d", ticks, want)
				}
			})
		})
	}
}

// Across hundreds of switches between sources with different delays, timestamps track
// the elapsed time and no step greatly exceeds the frame interval.
func TestTimestampsAcrossManySwitches(t *testing.T) {
	const changes, interval = 400, 40 * time.Millisecond
	for _, c := range []struct {
		name      string
		publisher int // of the second source; the first one's is 0
		delay     time.Duration
		longest   time.Duration // step
	}{
		{"layers of one publisher", 0, 60 * time.Millisecond, 110 * time.Millisecond},
		{"two publishers", 1, 60 * time.Millisecond, 50 * time.Millisecond},
		{"two publishers, one far behind", 1, 700 * time.Millisecond, 50 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, v, client := start(t, gcm, defaultStreams())
				s := v.Stream("video")
				sources := [2]*track{newTrack(90000), newTrack(90000)}
				sources[1].publisher, sources[1].delay = c.publisher, c.delay
				time.Sleep(time.Second)
				for i := range uint64(changes) {
					time.Sleep(interval)
					src := sources[i%2]
					stamp, _ := src.Expected(time.Now())
					if i > 0 {
						s.Unbind(sources[(i+1)%2])
					}
					s.Join(src, videoFormat, []*packet.Packet{src.key(base+i, stamp, "k")})
				}
				got := client.takeRTP(videoSSRC)
				if len(got) != changes {
					t.Fatalf("got %d packets, want %d", len(got), changes)
				}
				elapsed := func(from, to int) time.Duration {
					return time.Duration(int32(got[to].Timestamp-got[from].Timestamp)) * time.Second / 90000
				}
				for i := 1; i < changes; i++ {
					if step := elapsed(i-1, i); step <= 0 || step > c.longest {
						t.Fatalf("change %d: the timestamp steps by %v", i, step)
					}
				}
				if off := elapsed(0, changes-1) - (changes-1)*interval; off.Abs() > c.delay {
					t.Errorf("after %d changes the timestamps are off by %v", changes, off)
				}
			})
		})
	}
}

// A layer may start with frames that are older than the last one sent. Only these get other
// timestamps, also when retransmitted. Frames that a catch-up skips leave their time.
func TestTimestampsFollowCaptureTimes(t *testing.T) {
	for _, paced := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			_, v, client := start(t, gcm, defaultStreams())
			s := v.Stream("video")
			low, high := newTrack(90000), newTrack(90000)
			s.Bind(low, videoFormat, nil)
			s.Write(low.key(1<<16, 0, "low"))
			time.Sleep(2 * time.Second)
			s.Write(low.key(1<<16+1, 60*3000, "low"))
			s.Unbind(low)
			var cached []*packet.Packet
			for n := range uint64(30) { // frames 31 to 60
				p := high.packet(1<<17+n, uint32(31+n)*3000, strings.Repeat("h", 1100))
				p.Key, p.Marker = n == 0, true
				cached = append(cached, p)
			}
			if paced {
				s.Bind(high, videoFormat, cached)
			} else {
				s.Join(high, videoFormat, cached)
			}
			time.Sleep(paceTick)
			synctest.Wait()
			s.Write(high.key(1<<17+30, 61*3000, "key"))
			time.Sleep(time.Second)
			got := client.takeRTP(videoSSRC)
			inSequence(t, got)
			for i := 1; i < len(got); i++ {
				if got[i].Timestamp <= got[i-1].Timestamp {
					t.Errorf("paced %t: the timestamp %d follows %d", paced, got[i].Timestamp, got[i-1].Timestamp)
				}
			}
			if last := got[len(got)-1]; last.Timestamp != 61*3000 || len(got) < 33 != paced {
				t.Errorf("paced %t: got %d packets up to the timestamp %d, want %d", paced, len(got), last.Timestamp, 61*3000)
			}
			client.nack(v, videoSSRC, got[3].SequenceNumber)
			if again := client.takeRTP(videoRTX); len(again) != 1 || again[0].Timestamp != got[3].Timestamp {
				t.Errorf("paced %t: got the retransmissions %v, want one with the timestamp %d", paced, again, got[3].Timestamp)
			}
		})
	}
}

// A publisher that moves to another node returns by relay, from a keyframe that is older than
// the last frame of its previous session. A player must not replay the overlap in real time.
func TestTimestampsAfterPublisherMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, v, client := start(t, gcm, defaultStreams())
		s := v.Stream("video")
		local, relayed := newTrack(90000), newTrack(90000)
		relayed.publisher = 1
		s.Bind(local, videoFormat, nil)
		s.Write(local.key(1<<16, 0, "local"))
		time.Sleep(2 * time.Second)
		s.Write(local.key(1<<16+1, 60*3000, "local"))
		client.takeRTP(videoSSRC)
		s.Unbind(local)
		s.Bind(relayed, videoFormat, nil)
		for n := range uint64(6) { // frames 56 to 61
			p := relayed.packet(1<<17+n, uint32(56+n)*3000, "relayed")
			p.Key, p.Marker, p.Arrived = n == 0, true, relayed.epoch.Add(time.Duration(56+n)*time.Second/30)
			s.Write(p)
		}
		got := client.takeRTP(videoSSRC)
		if len(got) != 6 {
			t.Fatalf("got %d packets, want 6", len(got))
		}
		last := uint32(60 * 3000)
		for _, p := range got {
			if p.Timestamp <= last {
				t.Errorf("the timestamp %d follows %d", p.Timestamp, last)
			}
			last = p.Timestamp
		}
		if last != 61*3000 {
			t.Errorf("the first new frame has the timestamp %d, want %d", last, 61*3000)
		}
	})
}

// A publisher that sends little, such as a still screen, passes half the timestamp space
// within maxOverlapPackets.
func TestOverlapDoesNotReturnAfterHours(t *testing.T) {
	b := &binding{format: videoFormat, first: base}
	b.continueTimeline(&packet.Packet{Seq: base, Timestamp: 1000}, 5000, -100*time.Millisecond)
	for hours := range uint32(13) {
		p := &packet.Packet{Seq: base + 3600*uint64(hours+1), Timestamp: 1000 + (hours+1)*3600*90000}
		if got, want := b.timestamp(p), p.Timestamp+b.offset; got != want {
			t.Errorf("after %d h: got the timestamp %d, want %d", hours+1, got, want)
		}
	}
}

// A viewer may leave a layer while it still receives frames from before the previous switch.
func TestTimestampsAfterSwitchDuringOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, v, client := start(t, gcm, defaultStreams())
		s := v.Stream("video")
		low, high := newTrack(90000), newTrack(90000)
		s.Bind(low, videoFormat, nil)
		s.Write(low.key(1<<16, 0, "low"))
		var cached []*packet.Packet
		for n := range uint64(60) {
			time.Sleep(time.Second / 30)
			p := high.packet(1<<17+n, uint32(1+n)*3000, strings.Repeat("h", 1100))
			p.Key, p.Marker = n == 0, true
			cached = append(cached, p)
		}
		s.Write(low.key(1<<16+1, 60*3000, "low"))
		s.Unbind(low)
		s.Bind(high, videoFormat, cached)
		time.Sleep(paceTick)
		synctest.Wait()
		s.Unbind(high)
		s.Bind(low, videoFormat, nil)
		time.Sleep(100*time.Millisecond - paceTick)
		s.Write(low.key(1<<16+4, 63*3000, "last"))
		got := client.takeRTP(videoSSRC)
		if n := len(got); n < 4 || n > 20 || string(got[n-1].Payload) != "last" {
			t.Fatalf("got %d packets, want a few of the backlog between those of the low layer", n)
		}
		if off := int32(got[len(got)-1].Timestamp - 63*3000); off < -2 || off > 2 {
			t.Errorf("the last frame is %d ticks from its capture time", off)
		}
	})
}

// Unmuting binds the same source again. Its clock has drifted since the first time.
func TestTimestampsIgnoreDriftWhenBoundAgain(t *testing.T) {
	for _, kind := range []string{"audio", "video"} {
		synctest.Test(t, func(t *testing.T) {
			_, v, client := start(t, gcm, defaultStreams())
			s, src := v.Stream(kind), newTrack(90000)
			write := func(seq uint64) {
				stamp, _ := src.Clock(time.Now())
				s.Write(src.key(seq, stamp, "k"))
				client.take()
			}
			s.Bind(src, videoFormat, nil)
			write(base)
			src.mu.Lock()
			src.epoch = src.epoch.Add(-180 * time.Millisecond) // 50 ppm for an hour
			src.mu.Unlock()
			time.Sleep(10 * time.Second)
			write(base + 1)
			time.Sleep(time.Second)
			s.Bind(src, videoFormat, nil)
			write(base + 2)
			if offset, ok := s.Offset(); !ok || int32(offset) < -2 || int32(offset) > 2 {
				t.Errorf("%s: the timestamps have moved by %d ticks (%t)", kind, int32(offset), ok)
			}
		})
	}
}
