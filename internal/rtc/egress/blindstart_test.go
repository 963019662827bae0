package egress

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// periodicTrack expects a keyframe at a fixed time.
type periodicTrack struct {
	*track
	due time.Time
}

func (p periodicTrack) NextKeyframe() (time.Time, bool) { return p.due, true }

func TestUnmeasuredViewerGetsNoReplayShortlyBeforeAKeyframe(t *testing.T) {
	const interval = 12 * time.Second
	for _, tc := range []struct {
		name   string
		format packet.Format
		at     time.Duration // since the start
		want   bool
	}{
		{"early", plainFormat, interval / 2, true},
		{"shortly before", plainFormat, interval - 2*time.Second, false},
		{"the keyframe is overdue", plainFormat, interval + time.Second, true},
		{"a measured link", videoFormat, interval - 2*time.Second, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, v, client := start(t, gcm, defaultStreams())
				s, src, replayed := v.Stream("video"), newTrack(90000), false
				s.OnLostStart(func() { replayed = true })
				s.Bind(periodicTrack{src, time.Now().Add(interval)}, tc.format, nil)
				s.Write(src.key(base, 0, "k"))
				client.flushAll()
				time.Sleep(tc.at)
				requestKeyframe(t, v, client, videoSSRC)
				requestKeyframe(t, v, client, videoSSRC)
				if replayed != tc.want {
					t.Errorf("got a replay: %t, want %t", replayed, tc.want)
				}
			})
		})
	}
}

func TestEachRequestOfGStreamerIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests = 4
		_, v, client := start(t, gcm, defaultStreams())
		s, src := v.Stream("video"), newTrack(90000)
		v.mu.Lock()
		v.stats.RTT = 150 * time.Millisecond
		v.mu.Unlock()
		s.Bind(src, plainFormat, nil)
		s.Write(src.key(base, 0, "k"))
		client.flushAll()
		lost := []rtcp.NackPair{{PacketID: client.takeRTP(videoSSRC)[0].SequenceNumber}}
		for range requests {
			time.Sleep(40 * time.Millisecond)
			if err := v.HandleRTCP(client.encrypt(&rtcp.TransportLayerNack{MediaSSRC: videoSSRC, Nacks: lost})); err != nil {
				t.Fatal(err)
			}
		}
		if got := v.Stats().Retransmitted; got != requests {
			t.Errorf("got %d retransmissions, want %d", got, requests)
		}
	})
}
