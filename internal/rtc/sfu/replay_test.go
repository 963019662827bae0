package sfu

import (
	"bytes"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// requestKeyframe sends a PLI from the viewer and lets the node act on it.
func (w *wire) requestKeyframe() {
	w.t.Helper()
	plain, err := (&rtcp.PictureLossIndication{SenderSSRC: 9, MediaSSRC: 2}).Marshal()
	if err != nil {
		w.t.Fatal(err)
	}
	w.mu.Lock()
	encrypted, err := w.context.EncryptRTCP(nil, plain, nil)
	w.mu.Unlock()
	if err == nil {
		err = w.viewer.HandleRTCP(encrypted)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	time.Sleep(200 * time.Millisecond)
}

// A viewer that keeps requesting keyframes gets the cache two more times, under new numbers.
func TestEarlyKeyframeRequestReplaysTheCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cached = 10
		rs := newRooms(t, Config{})
		p := live(t, rs, "r", "", ClaimConfig{})
		for i := range uint16(cached - 1) {
			p.src.write(datagram(101+i, 1000+3000*uint32(i+1), vp8Delta))
		}
		p.src.sync()
		other, w := realViewer(t, subscribe(t, rs, "r")), realViewer(t, subscribe(t, rs, "r"))
		time.Sleep(40 * time.Millisecond)
		for range 10 {
			w.requestKeyframe()
		}
		p.src.write(datagram(100+cached, 1000+3000*cached, vp8Delta))
		time.Sleep(time.Second)

		got := w.packets()
		if len(got) != 3*cached+1 {
			t.Fatalf("got %d packets, want the cache of %d three times and one more", len(got), cached)
		}
		for i, packet := range got {
			if key := i%cached == 0 && i < 3*cached; key != bytes.Equal(packet.Payload, vp8Key) {
				t.Errorf("packet %d: got % x, want a keyframe: %v", i, packet.Payload, key)
			}
			if i > 0 && (packet.SequenceNumber != got[i-1].SequenceNumber+1 || int32(packet.Timestamp-got[i-1].Timestamp) <= 0) {
				t.Errorf("packet %d: got number %d and timestamp %d after %d and %d", i, packet.SequenceNumber, packet.Timestamp, got[i-1].SequenceNumber, got[i-1].Timestamp)
			}
		}
		if n := len(other.packets()); n != cached+1 {
			t.Errorf("the other viewer got %d packets, want %d", n, cached+1)
		}
		if len(p.src.sent()) == 0 {
			t.Error("the publisher was not asked for a keyframe")
		}
	})
}

func answerRequests(p *publisher) {
	for i := range uint16(minFastResponses) {
		p.track.RequestKeyframe()
		synctest.Wait()
		p.src.write(datagram(101+i, 4000+3000*uint32(i), vp8Key))
		time.Sleep(time.Second)
	}
}

// Periodic keyframes can look like answers.
func TestReplayWhenTheAnswerIsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		answerRequests(live(t, rs, "r", "", ClaimConfig{}))
		w := realViewer(t, subscribe(t, rs, "r"))
		time.Sleep(40 * time.Millisecond)
		w.requestKeyframe()
		time.Sleep(fastResponseTime)
		if got := w.packets(); len(got) != 2 || !bytes.Equal(got[1].Payload, vp8Key) {
			t.Errorf("got %d packets, want the keyframe twice", len(got))
		}
	})
}

func TestNoReplay(t *testing.T) {
	for name, prepare := range map[string]func(*publisher){
		"the publisher answers requests": answerRequests,
		"the video was muted": func(p *publisher) {
			p.room.mu.Lock()
			defer p.room.mu.Unlock()
			p.track.mute(true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rs := newRooms(t, Config{})
				p := live(t, rs, "r", "", ClaimConfig{})
				w := realViewer(t, subscribe(t, rs, "r"))
				time.Sleep(40 * time.Millisecond)
				prepare(p)
				before := len(w.packets())
				w.requestKeyframe()
				if got := len(w.packets()); before == 0 || got != before {
					t.Errorf("got %d packets before the request and %d after it, want no more", before, got)
				}
			})
		})
	}
}

func TestRefusedBacklogIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var room atomic.Bool
		rs := newRooms(t, Config{})
		rs.LimitBacklogs(func(int64) bool { return room.Swap(false) })
		live(t, rs, "r", "", ClaimConfig{})
		time.Sleep(2 * maxFreshKeyframeAge)
		w := realViewer(t, subscribe(t, rs, "r"))
		time.Sleep(2 * fastResponseTime)
		for sent, name := range []string{"start", "replay"} {
			before := len(w.packets())
			room.Store(true)
			time.Sleep(2 * backlogRetry)
			if after := len(w.packets()); before != sent || after != sent+1 {
				t.Fatalf("%s: got %d packets without room and %d with it, want %d and one more", name, before, after, sent)
			}
			w.requestKeyframe()
		}
	})
}

func TestLayerSwitchNeedsNoRoomForBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		rs.LimitBacklogs(func(int64) bool {
			t.Error("the link was asked")
			return true
		})
		p := live(t, rs, "r", "", ClaimConfig{})
		defer p.track.detach(p.track.attach(&discard{}, packet.Format{}, p.track, false))
		time.Sleep(3 * fastResponseTime)
	})
}
