package ingest

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

func TestHaltRepair(t *testing.T) {
	const from, pause, length, interval = 5 * time.Second, 3 * time.Second, 30 * time.Second, 20 * time.Millisecond
	// A sender gives the timestamp and the arrival of the audio of a time after from. It omits that with an arrival of 0.
	type sender func(at time.Duration) (stamp, arrival time.Duration)
	pausing := func(wrongUntil time.Duration) sender {
		return func(at time.Duration) (stamp, arrival time.Duration) {
			switch {
			case at < from+pause:
				return 0, 0
			case at < wrongUntil:
				return at - pause, at
			}
			return at, at
		}
	}
	late := func(speed float64) sender {
		return func(at time.Duration) (stamp, arrival time.Duration) {
			return at, max(at, from+pause+time.Duration(float64(at-from)/speed))
		}
	}
	for name, send := range map[string]sender{
		"a halt":                           pausing(length),
		"a halt that the encoder corrects": pausing(20 * time.Second),
		"a pause":                          pausing(0),
		"a burst":                          late(1000),
		"a backlog":                        late(1.25),
		"packets of a second":              func(at time.Duration) (_, _ time.Duration) { return at, at.Truncate(time.Second) + time.Second },
	} {
		for _, batch := range []time.Duration{0, bridge.MaxBatch} {
			type packet struct {
				format         *bridge.Format
				stamp, arrival time.Duration
			}
			var packets []packet
			var got, want []time.Duration
			for at := time.Duration(0); at < length; at += interval {
				packets = append(packets, packet{&bridge.Format{Video: true}, at, at})
				p := packet{new(bridge.Format), at, at}
				if at >= from {
					p.stamp, p.arrival = send(at)
				}
				if p.arrival > 0 {
					packets, want = append(packets, p), append(want, at)
				}
			}
			slices.SortStableFunc(packets, func(a, b packet) int { return cmp.Compare(a.arrival, b.arrival) })
			h := haltRepair{minHalt: minHalts[bridge.RTMP]}
			for _, p := range packets {
				h.pass(bridge.Frame{Format: p.format, PTS: origin + p.stamp, DTS: origin + p.stamp}, p.arrival.Truncate(batch)+batch, func(f bridge.Frame) {
					if !f.Format.Video {
						got = append(got, f.PTS-origin)
					}
				})
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s, in batches of %v: got %d frames up to %v, want %d at their own times", name, batch, len(got), got[len(got)-1], len(want))
			}
		}
	}
}
