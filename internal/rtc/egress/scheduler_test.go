package egress

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// orderSocket records the destination port and kind of each RTP packet.
type orderSocket struct{ sent []sentTo }

type sentTo struct {
	room  uint16
	audio bool
}

func (o *orderSocket) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	if b[1] < 192 || b[1] >= 224 {
		o.sent = append(o.sent, sentTo{to.Port() / roomPorts, b[1]&0x7f == audioFormat.PayloadType})
	}
	return len(b), nil
}

// roomPorts is the size of the port range of a testRoom's viewers.
const roomPorts = 1000

// testRoom is an audio and a video track with their viewers.
type testRoom struct {
	audio, video *track
	viewers      []*Viewer
	audioSeq     uint64
	videoSeq     uint64
}

// addRoom returns a room whose viewers have received their first packets and reports.
func (s steppedShard) addRoom(t *testing.T, number uint16, viewers int) *testRoom {
	t.Helper()
	r := &testRoom{audio: newTrack(48000), video: newTrack(90000), audioSeq: base, videoSeq: base}
	keys := testKeys(t, gcm)
	for i := range viewers {
		v := s.plane.NewViewer(ViewerConfig{Streams: defaultStreams()})
		if err := v.Start(keys, netip.AddrPortFrom(viewerAddr.Addr(), number*roomPorts+uint16(i))); err != nil {
			t.Fatal(err)
		}
		v.Stream("audio").Bind(r.audio, audioFormat, nil)
		v.Stream("video").Bind(r.video, videoFormat, nil)
		r.viewers = append(r.viewers, v)
	}
	r.writeKeyframe(1)
	r.writeAudio()
	s.finish()
	return r
}

// keyframe returns the packets of the room's next keyframe.
func (r *testRoom) keyframe(packets int) (frame []*packet.Packet) {
	for i := range packets {
		p := r.video.packet(r.videoSeq, 0, "video")
		p.Key, p.Marker = i == 0, i == packets-1
		frame, r.videoSeq = append(frame, p), r.videoSeq+1
	}
	return frame
}

func (r *testRoom) writeKeyframe(packets int) {
	for _, p := range r.keyframe(packets) {
		for _, v := range r.viewers {
			v.Stream("video").Write(p)
		}
	}
}

func (r *testRoom) writeAudio() {
	p := r.audio.packet(r.audioSeq, 0, "audio")
	r.audioSeq++
	for _, v := range r.viewers {
		v.Stream("audio").Write(p)
	}
}

// steppedShard is a shard whose slices the test runs one by one.
type steppedShard struct {
	*shard
	order *orderSocket
}

func newSteppedShard(t *testing.T) steppedShard {
	t.Helper()
	order := new(orderSocket)
	p := newPlane(discard, order)
	t.Cleanup(func() { _ = p.Close() })
	return steppedShard{p.shards[0], order}
}

// step runs one slice and returns the packets that it sent, and whether work remains.
func (s steppedShard) step() (sent []sentTo, more bool) {
	s.order.sent = nil
	next := s.work(time.Now())
	return s.order.sent, !next.IsZero() && !next.After(time.Now())
}

// finish runs slices until the shard is idle and returns the packets that they sent.
func (s steppedShard) finish() (all []sentTo) {
	for more := true; more; {
		var sent []sentTo
		sent, more = s.step()
		all = append(all, sent...)
	}
	return all
}

// runs describes a sequence of packets as runs of one room and kind.
func runs(sent []sentTo) (list []string) {
	for len(sent) > 0 {
		n := 1
		for n < len(sent) && sent[n] == sent[0] {
			n++
		}
		kind := "video"
		if sent[0].audio {
			kind = "audio"
		}
		list, sent = append(list, fmt.Sprintf("room %d: %d %s", sent[0].room, n, kind)), sent[n:]
	}
	return list
}

// While a large room's keyframe is being sent, all audio goes ahead of it, and a small
// room's audio and video each wait for one slice of the large room.
func TestKeyframeDelaysNeitherAudioNorOtherRooms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sh := newSteppedShard(t)
		large, small := sh.addRoom(t, 1, 100), sh.addRoom(t, 2, 2)
		large.writeKeyframe(29) // costs 32 for each viewer, so a slice serves 8
		sent, _ := sh.step()
		small.writeKeyframe(3)
		large.writeAudio()
		small.writeAudio()
		want := []string{
			"room 1: 232 video",
			"room 1: 64 audio", "room 2: 2 audio", "room 1: 36 audio",
			"room 1: 232 video", "room 2: 6 video", "room 1: 2436 video",
		}
		if got := runs(append(sent, sh.finish()...)); !slices.Equal(got, want) {
			t.Errorf("got the order %q, want %q", got, want)
		}
	})
}

// Two busy rooms get equal shares, whatever their number of viewers.
func TestRoomsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sh := newSteppedShard(t)
		one, other := sh.addRoom(t, 1, 32), sh.addRoom(t, 2, 16)
		one.writeKeyframe(29)
		other.writeKeyframe(29)
		want := []string{"room 1: 232 video", "room 2: 232 video", "room 1: 232 video", "room 2: 232 video", "room 1: 464 video"}
		if got := runs(sh.finish()); !slices.Equal(got, want) {
			t.Errorf("got the order %q, want %q", got, want)
		}
	})
}

// Audio that never ends leaves video a share.
func TestAudioDoesNotStarveVideo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sh := newSteppedShard(t)
		room := sh.addRoom(t, 1, 65)
		room.writeKeyframe(1)
		for i := 1; i <= maxAudioSlices; i++ {
			room.writeAudio()
			room.writeAudio()
			sent, _ := sh.step()
			if got, want := slices.Contains(sent, sentTo{room: 1}), i == maxAudioSlices; got != want {
				t.Errorf("slice %d: got video %v, want %v", i, got, want)
			}
		}
	})
}

// Audio interrupts a tick of the pacer, which then continues with the next stream.
func TestAudioInterruptsPacer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sh := newSteppedShard(t)
		room := sh.addRoom(t, 1, 40)
		backlog := room.keyframe(29)
		for _, v := range room.viewers {
			v.Stream("video").Bind(room.video, videoFormat, backlog)
		}
		sent, _ := sh.step()
		room.writeAudio()
		want := []string{"room 1: 232 video", "room 1: 40 audio", "room 1: 928 video"}
		if got := runs(append(sent, sh.finish()...)); !slices.Equal(got, want) {
			t.Errorf("got the order %q, want %q", got, want)
		}
		if got := sh.plane.Stats().CatchingUp; got != 0 {
			t.Errorf("got %d streams in the pacer, want 0", got)
		}
	})
}

// A frame that has been completed leaves no deadline, and a source without streams no flow.
func TestSchedulerKeepsNothingUnused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sh := newSteppedShard(t)
		room := sh.addRoom(t, 1, 2)
		room.writeKeyframe(3)
		if wait := time.Until(sh.work(time.Now())); wait <= holdTime {
			t.Errorf("the shard comes back after %v without a held frame", wait)
		}
		room.viewers[0].Stream("video").Bind(newTrack(90000), videoFormat, nil)
		for _, v := range room.viewers {
			v.Stop()
		}
		if got := len(sh.scheduler.flows); got != 0 {
			t.Errorf("got %d flows after all viewers left, want 0", got)
		}
	})
}

// A shard that stalls during a turn has taken that flow out of the list.
func TestLoadOfShardStalledInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sh := newSteppedShard(t)
		sh.addRoom(t, 1, 2).writeKeyframe(1)
		f := sh.scheduler.beginTurn(priorityVideo)
		time.Sleep(300 * time.Millisecond)
		if got := sh.plane.Load().Delay; got != 300*time.Millisecond {
			t.Errorf("got a delay of %v, want 300ms", got)
		}
		sh.scheduler.endTurn(f)
	})
}
