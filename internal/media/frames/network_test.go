package frames_test

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

func eachClip(t *testing.T, test func(*testing.T, *clip)) {
	t.Helper()
	for _, c := range clips(t) {
		t.Run(c.name, func(t *testing.T) { test(t, c) })
	}
}

func sameFrame(a, b frames.Unit) bool {
	return a.Time == b.Time && a.Key == b.Key && bytes.Equal(a.Data, b.Data)
}

// jitter delays each packet but the first by less than Hold, and repeats some.
func jitter(random *rand.Rand, packets []*packet.Packet) []*packet.Packet {
	out := []*packet.Packet{packets[0]}
	for _, p := range packets[1:] {
		for range 1 + random.IntN(4)/3 {
			q := &packet.Packet{}
			p.CopyTo(q)
			q.Arrived = p.Arrived.Add(time.Duration(random.Int64N(int64(hold / 2))))
			out = append(out, q)
		}
	}
	slices.SortStableFunc(out, func(a, b *packet.Packet) int { return a.Arrived.Compare(b.Arrived) })
	return out
}

func TestReorderingAndDuplicatesChangeNothing(t *testing.T) {
	eachClip(t, func(t *testing.T, c *clip) {
		t.Helper()
		packets := c.send()
		want := c.run(t, packets)
		for seed := range uint64(8) {
			got := c.run(t, jitter(rand.New(rand.NewPCG(seed, 0)), packets))
			if !slices.EqualFunc(got, want, sameFrame) || outline(got) != outline(want) {
				t.Fatalf("seed %d: got %s, want %s", seed, outline(got), outline(want))
			}
		}
	})
}

// Exactly the lost packets are reported, and exactly the decodable frames are returned.
func TestRandomLoss(t *testing.T) {
	eachClip(t, func(t *testing.T, c *clip) {
		t.Helper()
		packets := c.send()
		all := c.run(t, packets)
		for seed := range uint64(25) {
			random := rand.New(rand.NewPCG(seed, 1))
			left, holes := lose(random, packets)
			got := c.run(t, jitter(random, left))
			var missing []frames.Range
			dropped := 0
			for _, u := range got {
				missing, dropped = append(missing, u.Missing...), dropped+u.Dropped
			}
			if !reflect.DeepEqual(missing, holes) {
				t.Fatalf("seed %d: got holes %v, want %v", seed, missing, holes)
			}
			if want, useless := decodableFrames(all, holes); !slices.EqualFunc(withData(got), want, sameFrame) || dropped != useless {
				t.Fatalf("seed %d: got %s, want %s and %d dropped", seed, outline(got), outline(want), useless)
			}
		}
	})
}

// lose removes bursts of packets, except at either end, where a receiver could not
// notice.
func lose(random *rand.Rand, packets []*packet.Packet) (left []*packet.Packet, holes []frames.Range) {
	for i := 0; i < len(packets); i++ {
		left = append(left, packets[i])
		if n := 1 + random.IntN(3); random.IntN(len(packets)) < 4 && i+n < len(packets)-1 {
			holes = append(holes, frames.Range{First: packets[i+1].Seq, Last: packets[i+n].Seq})
			i += n
		}
	}
	return left, holes
}

// decodableFrames returns the frames with no loss since their keyframe. dropped counts
// the other frames that arrived at least in part.
func decodableFrames(all []frames.Unit, holes []frames.Range) (left []frames.Unit, dropped int) {
	decodable := false
	for _, u := range all {
		hit := slices.ContainsFunc(holes, func(h frames.Range) bool { return h.First <= u.Last && u.First <= h.Last })
		gone := slices.ContainsFunc(holes, func(h frames.Range) bool { return h.First <= u.First && u.Last <= h.Last })
		decodable = !hit && (u.Key || decodable)
		if decodable {
			left = append(left, u)
		} else if !gone {
			dropped++
		}
	}
	return left, dropped
}

func TestPaddingIsNotLoss(t *testing.T) {
	eachClip(t, func(t *testing.T, c *clip) {
		t.Helper()
		var padded []*packet.Packet
		for _, p := range c.send() {
			p.Seq = firstSeq + uint64(len(padded)) + 1
			padded = append(padded, &packet.Packet{Seq: p.Seq - 1, Timestamp: 7, Arrived: p.Arrived}, p)
		}
		got, want := c.run(t, padded), c.run(t, c.send())
		if !slices.EqualFunc(got, want, sameFrame) || outline(got) != outline(want) {
			t.Fatalf("got %s, want %s", outline(got), outline(want))
		}
		for i, u := range got[1:] {
			if u.First != got[i].Last+1 {
				t.Fatalf("frame %d begins with packet %d, want %d", i+1, u.First, got[i].Last+1)
			}
		}
	})
}

func TestMarkersOnAllPacketsOrNone(t *testing.T) {
	eachClip(t, func(t *testing.T, c *clip) {
		t.Helper()
		packets := c.send()
		want := c.run(t, packets)
		for _, marker := range []bool{true, false} {
			for _, p := range packets {
				p.Marker = marker
			}
			if got := c.run(t, packets); !slices.EqualFunc(got, want, sameFrame) {
				t.Errorf("markers %t: got %s, want %s", marker, outline(got), outline(want))
			}
		}
	})
}

func TestHold(t *testing.T) {
	eachClip(t, func(t *testing.T, c *clip) {
		t.Helper()
		c.frames = c.frames[:4]
		packets := c.send()
		late := c.run(t, packets)[2].Last - firstSeq
		for _, wait := range []time.Duration{hold - 1, hold} {
			a := c.assembler(t)
			for _, p := range slices.Concat(packets[:late], packets[late+1:]) {
				a.Push(p)
			}
			now := packets[late+1].Arrived.Add(wait)
			units := drain(nil, a, now)
			a.Push(packets[late])
			units = withData(drain(units, a, now.Add(hold)))
			want, request := 4, wait == hold && c.video()
			if request {
				want = 2
			} else if wait == hold {
				want = 3
			}
			if len(units) != want || a.NeedKeyframe() != request {
				t.Errorf("after %s: got %s, keyframe request %t; want %d frames, %t", wait, outline(units), a.NeedKeyframe(), want, request)
			}
		}
	})
}

// flood returns packets of 64 KiB with the same timestamp and arrival time.
func flood(from uint64, mebibytes int) (packets []*packet.Packet) {
	payload := make([]byte, 64<<10)
	for i := range uint64(16 * mebibytes) {
		packets = append(packets, &packet.Packet{Seq: from + i, Timestamp: 1<<32 - 90000, Payload: payload, Arrived: epoch})
	}
	return packets
}

func TestEndlessFrameIsDroppedOnce(t *testing.T) {
	for _, c := range slices.DeleteFunc(clips(t), func(c *clip) bool { return !c.video() }) {
		got := outline(c.run(t, append(flood(firstSeq-17*16, 17), c.send()...)))
		if want := "x" + outline(c.run(t, c.send())); got != want {
			t.Errorf("%s: got %s, want %s", c.name, got, want)
		}
	}
}

func TestFullQueue(t *testing.T) {
	a := newClip(frames.PCMU).assembler(t)
	for _, p := range slices.Delete(flood(firstSeq, 40), 1, 2) {
		a.Push(p)
	}
	units := drain(nil, a, epoch)
	if len(units) < 250 || len(units) > 256 || len(units[1].Missing) != 1 {
		t.Errorf("got %s, want 16 MiB of frames, and the hole given up before Hold", outline(units))
	}
}
