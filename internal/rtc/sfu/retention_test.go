package sfu

import (
	"encoding/binary"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

const retainedPayload = 1100

// testCamera sends VP8 at 30 frames and Opus at 50 packets per second, on the clock of synctest.
type testCamera struct {
	video, audio *Track
	perFrame     int // packets
	keyInterval  int // frames; 0 for no keyframes
	frames       int
	seq          [kinds]uint16
	buf          []byte
}

func newTestCamera(t *testing.T, perFrame, keyInterval int) *testCamera {
	t.Helper()
	_, claim := newDirectTrack(t)
	t.Cleanup(claim.Close)
	track := func(kind, mimeType string, rate uint32) *Track {
		track, err := newTrack(claim, TrackConfig{Kind: kind, Codec: webrtc.RTPCodecCapability{MimeType: mimeType, ClockRate: rate}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return track
	}
	c := &testCamera{
		video: track("video", "video/VP8", 90000), audio: track("audio", "audio/opus", 48000),
		perFrame: perFrame, keyInterval: keyInterval, buf: datagram(0, 0, make([]byte, retainedPayload)),
	}
	claim.running.Store(&[]*Track{c.video, c.audio})
	return c
}

func (c *testCamera) packet(t *Track, timestamp uint32, size int) {
	c.seq[t.kind]++
	binary.BigEndian.PutUint16(c.buf[2:], c.seq[t.kind])
	binary.BigEndian.PutUint32(c.buf[4:], timestamp)
	t.receive(c.buf[:12+size], time.Now())
}

func (c *testCamera) frame() {
	for i := range c.perFrame {
		c.buf[12], c.buf[13] = 0, 1
		if i == 0 {
			c.buf[12] = 0x10
		}
		if c.keyInterval > 0 && c.frames%c.keyInterval == 0 {
			c.buf[13] = 0
		}
		c.packet(c.video, uint32(c.frames*3000), retainedPayload)
	}
	c.frames++
}

func (c *testCamera) run(d time.Duration) {
	for range int(d / (100 * time.Millisecond)) {
		for range 3 {
			c.frame()
		}
		for range 5 {
			c.packet(c.audio, uint32(c.seq[audio])*960, 80)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// oldest returns the first packet of the unbroken run that ends with the newest.
func oldest(t *Track) *packet.Packet {
	p := t.ring.packet(t.newest)
	for t.ring.packet(p.Seq-1) != nil {
		p = t.ring.packet(p.Seq - 1)
	}
	return p
}

func wantRetention(t *testing.T, track *Track, want time.Duration) {
	t.Helper()
	if got := time.Since(oldest(track).Arrived); got < want || got > want+300*time.Millisecond {
		t.Errorf("%s: got packets of the last %v, want %v", track.cfg.Kind, got, want)
	}
}

func liveHeap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // frees what sync.Pools kept through the first
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// Just before a keyframe, a publication holds little more than the video since the last one.
func TestRetainedBytes(t *testing.T) {
	for _, c := range []struct{ perFrame, seconds int }{{2, 2}, {2, 6}, {10, 2}} {
		synctest.Test(t, func(t *testing.T) {
			cam := newTestCamera(t, c.perFrame, 30*c.seconds)
			cam.run(24 * time.Second)
			with := liveHeap()
			cam.video.claim.running.Store(&[]*Track{})
			cam.video, cam.audio = nil, nil
			got, gop := with-liveHeap(), c.perFrame*30*c.seconds*retainedPayload
			t.Logf("%d KiB for %d KiB between keyframes", got>>10, gop>>10)
			if limit := gop*5/4 + 128<<10; got < gop || got > limit {
				t.Errorf("got %d bytes, want %d to %d", got, gop, limit)
			}
		})
	}
}

func TestRetentionKeepsCachedKeyframe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCamera(t, 2, 300)
		c.run(14 * time.Second)
		wantRetention(t, c.video, 4*time.Second)
		wantRetention(t, c.audio, 4*time.Second) // a recording starts at the keyframe
		c.run(8 * time.Second)
		wantRetention(t, c.video, 2*time.Second)
	})
}

func TestRetentionFollowsRequests(t *testing.T) {
	for _, test := range []struct {
		name string
		back uint64 // packets, of which there are 60 per second
		want time.Duration
	}{
		{"prompt", 12, shortRetention},
		{"long round trip", 45, longRetention},
		{"expired", 180, longRetention},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTestCamera(t, 2, 0)
				c.run(5 * time.Second)
				wantRetention(t, c.video, shortRetention)
				wantRetention(t, c.audio, shortRetention)
				c.video.Packet(c.video.newest - test.back)
				c.run(10 * time.Second)
				wantRetention(t, c.video, test.want)
				c.run(longRetentionHold)
				wantRetention(t, c.video, shortRetention)
			})
		})
	}
}

// At 20 Mbit/s the size of the ring is the limit.
func TestRetentionAtHighBitrate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCamera(t, 75, 0)
		c.run(3 * time.Second)
		if got := c.video.newest - oldest(c.video).Seq + 1; got != videoRing {
			t.Errorf("got %d packets, want %d", got, videoRing)
		}
	})
}

// A viewer notices that the end of a frame is missing only when the next frame arrives.
func TestRetentionKeepsFrameBeforePause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCamera(t, 4, 0)
		c.run(time.Second)
		first := c.video.newest - 3
		time.Sleep(time.Minute)
		c.run(time.Second)
		if got := oldest(c.video).Seq; got != first {
			t.Errorf("got packets from %d, want from %d", got, first)
		}
	})
}

func TestExpiredPacketIsNotForwardedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCamera(t, 2, 0)
		c.run(5 * time.Second)
		seq := c.video.newest - 200
		c.video.receive(datagram(uint16(seq), 0, []byte{0, 1, 2}), time.Now())
		if got := c.video.recv.stats(time.Now()).Duplicates; got != 1 || c.video.ring.packet(seq) != nil {
			t.Errorf("got %d duplicates and the packet %v, want 1 and none", got, c.video.ring.packet(seq))
		}
	})
}

func TestRetentionAfterSequenceJump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCamera(t, 2, 0)
		c.run(5 * time.Second)
		c.seq[video] += 20000
		c.run(3 * time.Second)
		wantRetention(t, c.video, shortRetention)
		for i := range c.video.ring.slots {
			if p := c.video.ring.slots[i].Load(); p != nil && p.Seq < oldest(c.video).Seq {
				t.Fatalf("packet %d from before the jump is still in the ring", p.Seq)
			}
		}
	})
}

// A relay resumes where it stopped, and starts at a keyframe rather than leave a gap.
func TestRetentionForFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCamera(t, 2, 0)
		stop := c.video.Feed(&discard{}, 0)
		c.run(time.Second)
		stop()
		after := c.video.newest
		c.run(5 * time.Second)
		if packets, ok := c.video.packetsAfter(after); !ok || len(packets) != 300 {
			t.Errorf("after 5 s: got %d packets and %t, want 300 and true", len(packets), ok)
		}
		c.run(2 * time.Second)
		if _, ok := c.video.packetsAfter(after); ok {
			t.Error("after 7 s: got true, want false")
		}
	})
}

// When the recorded layer stops, a recorder continues with another one from that moment,
// even if that layer has had a keyframe since.
func TestRetentionForChangeOfLayer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCamera(t, 2, 60)
		recorded, err := newTrack(c.video.claim, c.video.cfg, nil)
		if err != nil {
			t.Fatal(err)
		}
		c.video.claim.running.Store(&[]*Track{recorded, c.video})
		defer recorded.Feed(&discard{}, 0)()
		c.run(4 * time.Second)
		want := c.video.newest
		c.run(1500 * time.Millisecond)
		stopped := time.Now()
		c.run(layerTimeout)
		if got := c.video.Before(stopped); got != want {
			t.Errorf("got a start after packet %d, want after %d", got, want)
		}
	})
}

func TestUnwatchedVideoIsKeptFromAKeyframe(t *testing.T) {
	for name, test := range map[string]struct {
		keyInterval int
		prepare     func(*Track)
		want        time.Duration
	}{
		"unwatched":             {60, func(*Track) {}, 300 * time.Millisecond},
		"earlier keyframe":      {30, func(*Track) {}, 1300 * time.Millisecond},
		"a viewer has left":     {60, func(t *Track) { t.retention.lastOutput = time.Now() }, shortRetention},
		"the publisher repairs": {60, func(t *Track) { t.recv.losses.nackEnabled = true }, shortRetention},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTestCamera(t, 2, test.keyInterval)
				c.run(6 * time.Second)
				test.prepare(c.video)
				c.run(300 * time.Millisecond)
				wantRetention(t, c.video, test.want)
			})
		})
	}
}
