package egress

import (
	"encoding/binary"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// camera generates video packets at 30 fps: a keyframe every gop frames, and the rest
// of the bitrate in the other frames.
type camera struct {
	*track
	seq     uint64
	frame   int
	gop     int
	key     int // bytes
	other   int // bytes
	started time.Time
}

func newCamera(bitrate, gop int) *camera {
	perGOP := bitrate / 8 * gop / 30
	key := min(perGOP/10, bitrate/8*2/5) // cap the keyframe size for long GOPs
	return &camera{
		track: newTrack(90000), seq: base, gop: gop,
		key: key, other: (perGOP - key) / (gop - 1), started: time.Now(),
	}
}

// next returns the packets of the next frame, with the arrival time at.
func (c *camera) next(at time.Time) []*packet.Packet {
	size := c.other
	if c.frame%c.gop == 0 {
		size = c.key
	}
	var out []*packet.Packet
	for size > 0 {
		n := min(size, 1200)
		p := c.packet(c.seq, uint32(c.frame)*3000, strings.Repeat("v", n))
		p.Arrived = at
		p.Key = len(out) == 0 && c.frame%c.gop == 0
		c.seq++
		size -= n
		p.Marker = size == 0
		out = append(out, p)
	}
	c.frame++
	return out
}

// backlog returns the packets that a cache holds after length of a GOP.
func (c *camera) backlog(length time.Duration) []*packet.Packet {
	var out []*packet.Packet
	for t := time.Duration(0); t < length; t += time.Second / 30 {
		out = append(out, c.next(time.Now().Add(t-length))...)
	}
	return out
}

// arrival is one packet that came through the link.
type arrival struct {
	at     time.Time
	packet *rtp.Packet
}

// simLink simulates a link to a fakeClient with a limited rate, a bounded queue and a
// 20 ms one-way delay. The client sends transport-wide feedback every 100 ms.
type simLink struct {
	client *fakeClient
	rate   float64       // bit/s, 0: no limit
	queue  time.Duration // maximum queueing delay

	// Guarded by client.mu.
	busy      time.Time // the link is busy until then
	delivered []arrival
	maxWait   time.Duration // longest queueing delay seen
	dropped   int
	pending   []arrival // to be reported
	missing   []uint16  // to be NACKed
}

const oneWay = 20 * time.Millisecond

func newLink(client *fakeClient, rate float64, queue time.Duration) *simLink {
	l := &simLink{client: client, rate: rate, queue: queue}
	client.onRTP = func(ciphertext []byte, p *rtp.Packet) {
		now := time.Now()
		if l.busy.Before(now) {
			l.busy = now
		}
		wait := l.busy.Sub(now)
		l.maxWait = max(l.maxWait, wait)
		if wait > l.queue {
			l.dropped++
			l.missing = append(l.missing, p.SequenceNumber)
			return
		}
		if l.rate > 0 {
			l.busy = l.busy.Add(time.Duration(float64(len(ciphertext)+28) * 8 / l.rate * float64(time.Second)))
		}
		a := arrival{l.busy.Add(oneWay), p}
		l.delivered = append(l.delivered, a)
		if p.GetExtension(3) != nil {
			l.pending = append(l.pending, a)
		}
	}
	return l
}

// feedback returns transport-wide feedback for the packets that have arrived, or nil if
// there are none.
func (l *simLink) feedback(clock time.Time) []byte {
	now := time.Now()
	l.client.mu.Lock()
	var arrived []arrival
	for len(l.pending) > 0 && !l.pending[0].at.After(now) {
		arrived = append(arrived, l.pending[0])
		l.pending = l.pending[1:]
	}
	l.client.mu.Unlock()
	if len(arrived) == 0 {
		return nil
	}
	number := func(a arrival) uint16 { return binary.BigEndian.Uint16(a.packet.GetExtension(3)) }
	first := number(arrived[0])
	// The client's clock is unrelated to the sender's.
	reference := uint32(arrived[0].at.Sub(clock) / (64 * time.Millisecond))
	origin := clock.Add(time.Duration(reference) * 64 * time.Millisecond)
	arrivals := make([]time.Duration, number(arrived[len(arrived)-1])-first+1)
	for i := range arrivals {
		arrivals[i] = -1
	}
	for _, a := range arrived {
		arrivals[number(a)-first] = a.at.Sub(origin)
	}
	return l.client.encrypt(pionFeedback(first, reference, arrivals))
}

// nack returns a NACK for the packets that the queue dropped, or nil if there are none.
func (l *simLink) nack() []byte {
	l.client.mu.Lock()
	missing := l.missing
	l.missing = nil
	l.client.mu.Unlock()
	if len(missing) == 0 {
		return nil
	}
	return l.client.encrypt(&rtcp.TransportLayerNack{
		SenderSSRC: 1, MediaSSRC: videoSSRC, Nacks: rtcp.NackPairsFromSequenceNumbers(missing),
	})
}

// runCatchup binds a backlog of the given length and runs the camera for the duration
// watch. It returns how long the stream took to go live, or 0 if it did not.
func runCatchup(t *testing.T, v *Viewer, l *simLink, cam *camera, f packet.Format, length, watch time.Duration) (live time.Duration) {
	t.Helper()
	s := v.Stream("video")
	backlog := cam.backlog(length)
	clock := time.Now().Add(-time.Hour)
	start := time.Now()
	s.Bind(cam, f, backlog)
	frame, report := start, start
	for time.Since(start) < watch {
		time.Sleep(time.Millisecond)
		now := time.Now()
		for now.Sub(frame) >= time.Second/30 {
			frame = frame.Add(time.Second / 30)
			for _, p := range cam.next(frame) {
				s.Write(p)
			}
		}
		if now.Sub(report) >= 100*time.Millisecond {
			report = now
			for _, b := range [][]byte{l.feedback(clock), l.nack()} {
				if b == nil {
					continue
				}
				time.AfterFunc(oneWay, func() {
					if err := v.HandleRTCP(b); err != nil {
						t.Errorf("feedback refused: %v", err)
					}
				})
			}
		}
		if v.plane.Stats().CatchingUp == 0 && live == 0 {
			live = time.Since(start)
		}
	}
	synctest.Wait() // let the shard finish
	return live
}

func TestCatchupOnSlowLink(t *testing.T) {
	for _, age := range []time.Duration{500 * time.Millisecond, 2 * time.Second, 3900 * time.Millisecond} {
		t.Run(age.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				plane, v, client := start(t, gcm, defaultStreams())
				l := newLink(client, 3e6, 300*time.Millisecond)
				live := runCatchup(t, v, l, newCamera(1.5e6, 120), videoFormat, age, 8*time.Second)
				t.Logf("live after %v, longest wait %v", live, l.maxWait)
				if l.dropped > 0 {
					t.Errorf("the queue dropped %d packets, want none", l.dropped)
				}
				if live == 0 {
					t.Error("still catching up after 8 s")
				}
				var all []*rtp.Packet
				for _, a := range l.delivered {
					all = append(all, a.packet)
				}
				inSequence(t, all)
				if last := all[len(all)-1]; last.GetExtension(3) != nil {
					t.Error("a live packet carries a transport-wide sequence number")
				}
				_ = plane.Close()
			})
		})
	}
}

// Without transport-wide feedback, only NACKs signal an overflowing queue. They arrive
// late, so some loss occurs, but it stops and is repaired.
func TestCatchupBlindOnSlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plane, v, client := start(t, gcm, defaultStreams())
		l := newLink(client, 3e6, 300*time.Millisecond)
		cam := newCamera(1.5e6, 300)
		live := runCatchup(t, v, l, cam, plainFormat, 3*time.Second, 12*time.Second)
		t.Logf("live after %v, %d dropped of %d", live, l.dropped, len(l.delivered))
		if live < 2*time.Second { // zero: never
			t.Errorf("live after %v, want slower than what such a link carries", live)
		}
		delivered := map[uint16]bool{}
		for _, a := range l.delivered {
			delivered[a.packet.SequenceNumber] = true
		}
		if n := int(v.Stats().Packets); len(delivered) < n-1 || l.dropped > n/5 {
			t.Errorf("got %d of %d packets and %d dropped, want all, and not many dropped", len(delivered), n, l.dropped)
		}
		_ = plane.Close()
	})
}

func TestCatchupOnGoodLink(t *testing.T) {
	for _, tc := range []struct {
		name   string
		format packet.Format
	}{{"with feedback", videoFormat}, {"blind", plainFormat}} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				plane, v, client := start(t, gcm, defaultStreams())
				l := newLink(client, 0, time.Hour)
				live := runCatchup(t, v, l, newCamera(0.8e6, 300), tc.format, 9*time.Second, 3*time.Second)
				t.Logf("live after %v", live)
				if live == 0 || live > 1500*time.Millisecond {
					t.Errorf("live after %v, want within 1.5 s", live)
				}
				first, n := l.delivered[0].at, 0
				for _, a := range l.delivered {
					if a.at.Sub(first) < 100*time.Millisecond {
						n += len(a.packet.Payload)
					}
				}
				if key := int(0.8e6 / 8); n < key/3 {
					t.Errorf("got %d bytes in the first 100 ms, want at least a third of the keyframe", n)
				}
				_ = plane.Close()
			})
		})
	}
}

// A viewer that is still behind at the next keyframe skips to it.
func TestCatchupJumpsToKeyframe(t *testing.T) {
	t.Run("in order", func(t *testing.T) { testCatchupJump(t, 0, 1) })
	t.Run("its first packet is late", func(t *testing.T) { testCatchupJump(t, 1, 0) })
}

// testCatchupJump writes the two packets of a new keyframe in the given order.
func testCatchupJump(t *testing.T, first, second int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		plane, v, client := start(t, gcm, defaultStreams())
		src := newTrack(90000)
		s := v.Stream("video")
		frame := func(seq uint64, n uint32, name string) []*packet.Packet {
			a, b := src.packet(seq, n*3000, name+strings.Repeat(".", 1100)), src.packet(seq+1, n*3000, name+strings.Repeat("!", 1100))
			b.Marker = true
			return []*packet.Packet{a, b}
		}
		var backlog []*packet.Packet
		for n := range uint32(100) {
			backlog = append(backlog, frame(base+2*uint64(n), n, "a")...)
		}
		backlog[0].Key = true
		s.Bind(src, videoFormat, backlog)
		time.Sleep(paceTick) // some packets have been sent, possibly part of a frame
		synctest.Wait()
		k := frame(base+200, 100, "k")
		k[0].Key = true
		s.Write(k[first])
		s.Write(k[second])
		s.Write(backlog[150]) // late, and skipped
		time.Sleep(time.Second)
		synctest.Wait()
		s.Write(src.packet(base+202, 101*3000, "live"))
		got := client.takeRTP(videoSSRC)
		inSequence(t, got)
		n := len(got)
		if n < 5 || n > 60 || got[n-3].Payload[0] != 'k' || string(got[n-1].Payload) != "live" {
			t.Fatalf("got %d packets, want the beginning, the new keyframe, and live", n)
		}
		if !got[n-4].Marker || got[n-4].Payload[0] != 'a' {
			t.Error("the frame before the jump is not complete")
		}
		// The skipped media must not show in the timestamps, or the receiver would
		// delay the keyframe.
		if d := int32(got[n-3].Timestamp - got[n-4].Timestamp); d < 1 || d > 9000 {
			t.Errorf("got the new keyframe %d ticks after the frame before it, want it at once", d)
		}
		if d := got[n-1].Timestamp - got[n-3].Timestamp; d != 3000 {
			t.Errorf("got the frame after the keyframe %d ticks after it, want 3000", d)
		}
		if plane.Stats().CatchingUp != 0 {
			t.Error("still catching up")
		}
		client.nack(v, videoSSRC, got[n-3].SequenceNumber, got[n-4].SequenceNumber)
		again := client.takeRTP(videoRTX)
		if len(again) != 2 || again[0].Payload[2] == again[1].Payload[2] {
			t.Fatalf("got %d retransmissions around the jump, want the two NACKed packets", len(again))
		}
		for _, p := range again {
			if first := got[n-3]; p.Payload[2] == 'k' && p.Timestamp != first.Timestamp {
				t.Errorf("the keyframe was retransmitted with timestamp %d, want %d", p.Timestamp, first.Timestamp)
			} else if first := got[n-4]; p.Payload[2] == 'a' && p.Timestamp != first.Timestamp {
				t.Errorf("the frame before the jump was retransmitted with timestamp %d, want %d", p.Timestamp, first.Timestamp)
			}
		}
		_ = plane.Close()
	})
}

// A short queue is not skipped.
func TestCatchupKeepsShortQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plane, v, client := start(t, gcm, defaultStreams())
		cam := newCamera(4e6, 12)
		backlog := cam.backlog(400 * time.Millisecond)
		s := v.Stream("video")
		s.Bind(cam, videoFormat, backlog)
		want := len(backlog)
		for range 6 {
			for _, p := range cam.next(time.Now()) {
				s.Write(p)
				want++
			}
		}
		time.Sleep(3 * time.Second)
		synctest.Wait()
		if got := client.takeRTP(videoSSRC); len(got) != want {
			t.Errorf("got %d packets, want all %d", len(got), want)
		}
		_ = plane.Close()
	})
}

func TestCatchupBeforeStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := newFakeClient(t, gcm)
		plane := NewPlane(discard, client)
		client.plane = plane
		v := plane.NewViewer(ViewerConfig{CNAME: "gateway", Streams: defaultStreams()})
		src := newTrack(90000)
		s := v.Stream("video")
		s.Bind(src, videoFormat, []*packet.Packet{src.key(base, 0, "k")})
		s.Write(src.packet(base+1, 3000, "d"))
		time.Sleep(time.Second)
		synctest.Wait()
		if got := client.take(); len(got) != 0 {
			t.Fatalf("got %d datagrams before the keys", len(got))
		}
		if err := v.Start(client.keys, viewerAddr); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if got := client.takeRTP(videoSSRC); payloads(got) != "k d" {
			t.Errorf("got packets %q after Start", payloads(got))
		}
		_ = plane.Close()
	})
}

func TestCatchupOverflow(t *testing.T) {
	_, v, client := start(t, gcm, defaultStreams())
	src := newTrack(90000)
	s := v.Stream("video")
	// v2 is not started, so the pacer cannot drain its queue.
	v2 := v.plane.NewViewer(ViewerConfig{Streams: defaultStreams()})
	s2 := v2.Stream("video")
	s2.Bind(src, videoFormat, []*packet.Packet{src.key(base, 0, "k")})
	for i := range uint64(maxWaiting + 1) {
		s2.Write(src.packet(base+1+i, 0, "x"))
		if i%maxQueue == maxQueue-1 {
			v.plane.flushAll()
		}
	}
	v.plane.flushAll()
	if s2.catchup != nil || !s2.waitKey || src.keyframeRequests() != 1 {
		t.Errorf("got %d keyframe requests, want the catch-up abandoned and one request", src.keyframeRequests())
	}

	s.Bind(src, videoFormat, []*packet.Packet{src.key(base, 0, "k")})
	s.paceNow()
	v.mu.Lock()
	s.abandon()
	v.mu.Unlock()
	s.Write(src.packet(base+1, 3000, "lost"))
	s.Write(src.key(base+2, 6000, "k2"))
	got := client.takeRTP(videoSSRC)
	if payloads(got) != "k k2" || got[1].Timestamp-got[0].Timestamp != 6000 {
		t.Fatalf("got packets %q, want to resume at the next keyframe on the same clock", payloads(got))
	}
	inSequence(t, got)
}

// After an abandoned catch-up, audio resumes with the next packet.
func TestAudioCatchupOverflow(t *testing.T) {
	client := newFakeClient(t, gcm)
	client.plane = NewPlane(discard, client)
	t.Cleanup(func() { _ = client.plane.Close() })
	v := client.plane.NewViewer(ViewerConfig{Streams: defaultStreams()})
	src, s := newTrack(48000), v.Stream("audio")
	s.Bind(src, audioFormat, []*packet.Packet{src.packet(base, 0, "first")})
	for i := range uint64(maxWaiting + 1) { // before there are keys
		s.Write(src.packet(base+1+i, 0, "x"))
		if i%1024 == 1023 {
			v.plane.flushAll()
		}
	}
	if err := v.Start(client.keys, viewerAddr); err != nil {
		t.Fatal(err)
	}
	s.Write(src.packet(base+maxWaiting+2, 960, "next"))
	if got := payloads(client.takeRTP(audioSSRC)); got != "next" {
		t.Errorf("got %.40q, want the packet after the abandoned catch-up", got)
	}
}

func TestCatchupReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plane, v, client := start(t, gcm, defaultStreams())
		s := v.Stream("video")
		first, second := newCamera(8e6, 120), newTrack(90000)
		s.Bind(first, videoFormat, first.backlog(3*time.Second))
		time.Sleep(20 * time.Millisecond)
		synctest.Wait() // let the current tick finish
		client.take()
		s.Bind(second, videoFormat, []*packet.Packet{second.key(base, 0, "k")})
		time.Sleep(time.Second)
		synctest.Wait()
		if got := client.takeRTP(videoSSRC); payloads(got) != "k" {
			t.Errorf("got %d packets, want only that of the new source", len(got))
		}
		s.Bind(first, videoFormat, newCamera(8e6, 120).backlog(3*time.Second))
		time.Sleep(20 * time.Millisecond)
		synctest.Wait() // let the current tick finish
		s.Unbind(first)
		client.take()
		time.Sleep(500 * time.Millisecond)
		synctest.Wait()
		if got := client.takeRTP(videoSSRC); len(got) != 0 {
			t.Errorf("got %d packets after Unbind", len(got))
		}
		_ = plane.Close()
	})
}

// Audio backlogs are small and are not paced.
func TestAudioCatchupIsNotPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plane, v, client := start(t, gcm, defaultStreams())
		src := newTrack(48000)
		var backlog []*packet.Packet
		for i := range uint64(500) {
			backlog = append(backlog, src.packet(base+i, uint32(i)*960, strings.Repeat("o", 160)))
		}
		v.Stream("audio").Bind(src, audioFormat, backlog)
		synctest.Wait()
		if got := client.takeRTP(audioSSRC); len(got) != 500 {
			t.Errorf("got %d packets at once, want 500", len(got))
		}
		_ = plane.Close()
	})
}

// Viewers catch up even if a busy shard is late for every tick.
func TestCatchupOnBusyShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := newFakeClient(t, gcm)
		plane := newPlane(discard, client)
		client.plane = plane
		v := plane.NewViewer(ViewerConfig{CNAME: "gateway", Streams: defaultStreams()})
		if err := v.Start(client.keys, viewerAddr); err != nil {
			t.Fatal(err)
		}
		cam := newCamera(2.5e6, 600)
		s := v.Stream("video")
		s.Bind(cam, videoFormat, cam.backlog(1900*time.Millisecond))
		start, frames := time.Now(), 0
		for plane.paceNow(start); plane.Stats().CatchingUp > 0; plane.paceNow(time.Now()) {
			time.Sleep(80 * time.Millisecond)
			for ; frames < int(time.Since(start).Seconds()*30); frames++ {
				for _, p := range cam.next(time.Now()) {
					s.Write(p)
				}
			}
			if time.Since(start) > 4*time.Second {
				t.Fatal("still catching up after 4 s")
			}
		}
		inSequence(t, client.takeRTP(videoSSRC))
		_ = plane.Close()
	})
}
