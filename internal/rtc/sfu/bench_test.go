package sfu

import (
	"testing"
	"time"
)

// newBusyRoom returns a live room with two simulcast layers and the given number of
// viewers.
func newBusyRoom(b *testing.B, viewers int) (room *room, tracks []*Track, subs []*Subscription) {
	b.Helper()
	rs := NewRooms(Config{}, nopLog())
	b.Cleanup(rs.Close)
	c, err := rs.Publish("r", "", ClaimConfig{})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(c.Close)
	for _, rid := range []string{"h", "l"} {
		t, err := newTrack(c, TrackConfig{Kind: "video", Codec: vp8, SSRC: 7, RID: rid}, nil)
		if err != nil {
			b.Fatal(err)
		}
		t.src = newSource(b)
		tracks = append(tracks, t)
	}
	room = c.room
	room.mu.Lock()
	for _, t := range tracks {
		c.addLayer(t)
	}
	room.mu.Unlock()
	if err := c.Start(); err != nil {
		b.Fatal(err)
	}
	for _, t := range tracks {
		t.receive(datagram(0, 0, vp8Key), time.Now())
	}
	for range viewers {
		subs = append(subs, join(b, rs))
	}
	return room, tracks, subs
}

func join(tb testing.TB, rs *Rooms) *Subscription {
	tb.Helper()
	s, err := rs.Subscribe("r", "", SubscriptionConfig{OnAir: func(bool) {}, LayersChanged: func() {}})
	if err != nil {
		tb.Fatal(err)
	}
	s.start([kinds]sink{video: {out: &discard{}, format: plays("video/VP8")}})
	return s
}

const manyViewers = 2000

// BenchmarkRefresh measures a refresh of all viewers.
func BenchmarkRefresh(b *testing.B) {
	room, _, _ := newBusyRoom(b, manyViewers)
	b.ReportAllocs()
	for b.Loop() {
		room.mu.Lock()
		room.refresh(time.Now())
		room.unlockAndNotify()
	}
}

// BenchmarkJoinLeave measures one viewer joining and leaving a busy room.
func BenchmarkJoinLeave(b *testing.B) {
	room, _, _ := newBusyRoom(b, manyViewers)
	b.ReportAllocs()
	for b.Loop() {
		join(b, room.rooms).Close()
	}
}

// BenchmarkSelect measures one viewer selecting a layer and reverting.
func BenchmarkSelect(b *testing.B) {
	_, _, subs := newBusyRoom(b, manyViewers)
	b.ReportAllocs()
	for b.Loop() {
		for _, want := range []Selection{{RID: "l"}, {}} {
			if err := subs[0].Select(want); err != nil {
				b.Fatal(err)
			}
		}
	}
}

// BenchmarkAwaitedKeyframe measures handling an awaited keyframe in a busy room.
func BenchmarkAwaitedKeyframe(b *testing.B) {
	_, tracks, _ := newBusyRoom(b, manyViewers)
	c := tracks[0].claim
	c.nextLayerCheck = time.Now().Add(time.Hour)
	b.ReportAllocs()
	for b.Loop() {
		c.keyframeArrived.Store(true)
		c.pollLayers(time.Now())
	}
}

// BenchmarkDiagnose measures the check that the session sweeper runs for each viewer.
func BenchmarkDiagnose(b *testing.B) {
	_, _, subs := newBusyRoom(b, manyViewers)
	now := time.Now()
	b.ReportAllocs()
	for b.Loop() {
		subs[0].Diagnose(now)
	}
}

// BenchmarkInfo measures a snapshot of a busy room.
func BenchmarkInfo(b *testing.B) {
	room, _, _ := newBusyRoom(b, manyViewers)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := room.rooms.Info("r"); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkEmptyRoom measures ending a busy room.
func BenchmarkEmptyRoom(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		b.StopTimer()
		room, _, _ := newBusyRoom(b, manyViewers)
		b.StartTimer()
		room.mu.Lock()
		room.end(true)
		room.unlockAndNotify()
	}
}

// BenchmarkReceive measures the cost of a packet without viewers.
func BenchmarkReceive(b *testing.B) {
	for _, mimeType := range sampleCodecs {
		b.Run(mimeType, func(b *testing.B) {
			f := newFeed(b, mimeType, 0, samplePackets(b, mimeType))
			b.ReportAllocs()
			for b.Loop() {
				f.step()
			}
		})
	}
}
