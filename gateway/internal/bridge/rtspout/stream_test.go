package rtspout

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/test/testledger"
)

// source has a clock of 1000 Hz.
type source struct {
	packet.Source
	zero     time.Time
	requests int
}

func (s *source) Clock(now time.Time) (uint32, bool) {
	return uint32(now.Sub(s.zero).Milliseconds()), true
}
func (s *source) RequestKeyframe() { s.requests++ }

func rtpPacket(seq uint64, timestamp uint32, key bool) *packet.Packet {
	return &packet.Packet{Seq: seq, Timestamp: timestamp, Key: key, Payload: []byte{1}, Arrived: time.Now()}
}

func newVideo() (*stream, *source) {
	s, src := newStreams([]webrtc.RTPCodecCapability{{MimeType: "video/VP8", ClockRate: 1000}}, nil)[0], &source{zero: time.Now()}
	s.channels = &[2]int{0, 1}
	s.Bind(src, packet.Format{}, []*packet.Packet{rtpPacket(10, 0, true)})
	return s, src
}

func (s *stream) setAccount(a *memory.Account) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue.account = a
}

// wantQueue empties the queue, and compares its sequence numbers and timestamps.
func wantQueue(t *testing.T, s *stream, want string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	var got []string
	for s.queue.size > 0 {
		p := s.queue.pop()
		got = append(got, fmt.Sprint(p.sequence, "@", p.timestamp))
	}
	if strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestReorderingAndLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, src := newVideo()
		for _, p := range []*packet.Packet{rtpPacket(13, 3, false), {Seq: 12, Arrived: time.Now()}, rtpPacket(11, 1, false), rtpPacket(11, 1, false), rtpPacket(15, 5, false)} {
			s.Write(p)
		}
		wantQueue(t, s, "1@0 2@1 3@3")
		time.Sleep(videoHold)
		s.Write(rtpPacket(16, 6, false))
		s.Write(rtpPacket(14, 4, false))
		wantQueue(t, s, "5@5 6@6")
		if src.requests != 1 {
			t.Errorf("got %d keyframe requests, want 1", src.requests)
		}
	})
}

func TestChangeToOlderKeyframe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := newVideo()
		time.Sleep(time.Second)
		backlog := []*packet.Packet{rtpPacket(1, 7000, true), rtpPacket(2, 7000, false), rtpPacket(3, 7500, false), rtpPacket(4, 9000, false)}
		s.Bind(&source{zero: time.Now().Add(-9 * time.Second)}, packet.Format{}, backlog)
		wantQueue(t, s, "1@0 2@1 3@1 4@2 5@1000")
	})
}

func TestSlowClientSkipsToKeyframe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := newVideo()
		time.Sleep(maxLag + 1)
		s.Write(rtpPacket(11, 1, true))
		wantQueue(t, s, "2@1")
		large := make([]byte, 1<<20)
		for seq := range uint64(30) {
			s.Write(&packet.Packet{Seq: 12 + seq, Payload: large})
		}
		s.Write(rtpPacket(42, 2, true))
		wantQueue(t, s, "33@2")
	})
}

// A browser sends keyframes only on request.
func TestSlowClientRequestsKeyframe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, src := newVideo()
		for want := range 2 {
			time.Sleep(maxLag)
			s.Write(rtpPacket(11+uint64(want), 1, false))
			if src.requests != want {
				t.Errorf("got %d requests, want %d", src.requests, want)
			}
		}
	})
}

func TestPacketsDoNotAllocate(t *testing.T) {
	s, _ := newVideo()
	p, batch := rtpPacket(10, 0, false), []byte(nil)
	if n := testing.AllocsPerRun(1000, func() {
		p.Seq++
		s.Write(p)
		batch = s.appendBatch(batch[:0], p.Arrived)
	}); n != 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
}

func TestOnlyASlowClientIsChargedAndGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger := testledger.Start(t, 1<<30)
		s, src := newVideo()
		s.setAccount(ledger.OpenRoom("demo", memory.Queues))
		s.Write(&packet.Packet{Seq: 11, Payload: make([]byte, 1<<20)})
		if got := s.queue.account.Size(); got >= 1<<20 {
			t.Errorf("got %d bytes charged for a payload that the track still holds", got)
		}
		time.Sleep(2 * memory.MinLag)
		s.Write(rtpPacket(12, 2, false))
		if s.queue.account.Size() < 1<<20 {
			t.Errorf("got %d bytes charged for a queue of 1 MiB", s.queue.account.Size())
		}
		testledger.MakeShort(t, ledger, "demo")
		synctest.Wait()
		s.Write(rtpPacket(13, 3, false))
		if s.queue.account.Size() >= 1<<20 || src.requests == 0 {
			t.Errorf("got %d bytes and %d keyframe requests, want a skip to the next keyframe", s.queue.account.Size(), src.requests)
		}
		s.Write(rtpPacket(14, 4, true))
		wantQueue(t, s, "5@4")
	})
}

// No packet follows the end of a publication, and the track no longer pays for the payloads.
func TestQueueIsChargedWhenItsTrackEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, src := newVideo()
		s.setAccount(testledger.Start(t, 1<<30).OpenRoom("demo", memory.Queues))
		s.Write(&packet.Packet{Seq: 11, Payload: make([]byte, 1<<20)})
		s.Unbind(src)
		if got := s.queue.account.Size(); got < 1<<20 {
			t.Errorf("got %d bytes charged for a queue of 1 MiB", got)
		}
		for s.queue.size > 0 {
			s.appendBatch(nil, time.Now())
		}
		if got := s.queue.account.Size(); got >= 1<<20 {
			t.Errorf("got %d bytes charged for an empty queue", got)
		}
	})
}

// An idle track may give up its keyframe cache, so the charge cannot wait for another packet.
func TestQueueIsChargedWhenItsTrackIsIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := newVideo()
		s.setAccount(testledger.Start(t, 1<<30).OpenRoom("demo", memory.Queues))
		s.Write(&packet.Packet{Seq: 11, Payload: make([]byte, 1<<20)})
		time.Sleep(3 * memory.MinLag)
		synctest.Wait()
		if got := s.queue.account.Size(); got < 1<<20 {
			t.Errorf("got %d bytes charged for a queue of 1 MiB", got)
		}
	})
}
