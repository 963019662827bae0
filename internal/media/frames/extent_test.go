package frames_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

func TestLastFrameIsReturnedAfterHold(t *testing.T) {
	c := script(frames.VP8, "10"+vp8Key)
	a, err := frames.New(frames.Config{Codec: c.codec, Hold: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	a.Push(c.send()[0])
	if _, ok := a.Next(epoch.Add(time.Second - 1)); ok {
		t.Error("got the frame before Hold expired")
	}
	if u, _ := a.Next(epoch.Add(time.Second)); !u.Key || !u.Arrived.Equal(epoch) {
		t.Errorf("got %+v, want the keyframe", u)
	}
}

func TestPauseWithinAFrame(t *testing.T) {
	c := script(frames.VP8, "10"+vp8Key+" 00aa")
	a, packets, later := c.assembler(t), c.send(), epoch.Add(time.Hour)
	a.Push(packets[0])
	units := drain(nil, a, later)
	a.Push(packets[1])
	units = drain(units, a, later)
	if outline(units) != "*K" || units[0].Last != packets[1].Seq {
		t.Errorf("got %+v, want one frame of both packets", units)
	}
	if got := outline(c.run(t, packets[:1])); got != "x" {
		t.Errorf("flushed without its end: got %s, want x", got)
	}
}

func TestLastSliceLostWhereEverySliceIsMarked(t *testing.T) {
	c := script(frames.H264, avcSets+"6588 6548|4188 4148|"+avcSets+"6588 6548")
	packets := c.send()
	for _, p := range packets {
		p.Marker = true
	}
	if got, want := outline(c.run(t, slices.Delete(packets, 5, 6))), "*K_xK"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTimestampGoesBackAcrossTheWrap(t *testing.T) {
	c := script(frames.H264, avcSets+"6588|4188|0188|4188")
	c.times = []uint32{0, 18000, 9000, 27000} // it wraps at 15000
	units := c.run(t, c.send())
	if !slices.EqualFunc(units, c.times, func(u frames.Unit, at uint32) bool { return u.Time-units[0].Time == int64(at) }) {
		t.Errorf("got %+v, want times %d", units, c.times)
	}
}
