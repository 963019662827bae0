package main

import (
	"context"
	"time"
)

// floorResult is the CPU time per packet of the sending thread.
type floorResult struct {
	// PacedNanos is measured at the stream's rate, BusyNanos at full speed.
	PacedNanos float64 `json:"paced_ns"`
	BusyNanos  float64 `json:"busy_ns"`
	Packets    int     `json:"packets"` // sent during both measurements
}

const (
	// floorViewers is the number of viewers in floorScenario.
	floorViewers = 200
	// floorScenario is the scenario that the floor is compared with.
	floorScenario = "browsers"
	floorWindow   = 5 * time.Second // upper limit for each of the two measurements
)

// floor measures the floor and returns its rows, including the cost of floorScenario as
// a multiple of the floor if that scenario was run.
func (b *benchmark) floor(ctx context.Context, r *report) ([]row, error) {
	f, err := measureFloor(ctx, floorViewers, min(b.options.window, floorWindow), b.options.serverCore, b.options.loadCore)
	if err != nil {
		return nil, err
	}
	r.Floor = &f
	return floorRows(f, rounds(floorScenario, sluice, r.Results)), nil
}

// floorRows compares the floor with Sluice's cost per packet.
func floorRows(f floorResult, ours []figures) []row {
	list := []row{
		{Scenario: floorName, What: "floor at the pace of the stream", Unit: "µs", Ours: f.PacedNanos / 1000, format: "%.2f", Met: true},
		{Scenario: floorName, What: "floor at full speed", Unit: "µs", Ours: f.BusyNanos / 1000, format: "%.2f", Met: true},
	}
	if len(ours) == 0 {
		return list
	}
	cost := median(ours, func(f figures) float64 { return f.MicrosPerPacket })
	for _, m := range []struct {
		what  string
		nanos float64
	}{{"multiple of the paced floor", f.PacedNanos}, {"multiple of the fast floor", f.BusyNanos}} {
		limit := target{atMost, 2}
		v := cost * 1000 / m.nanos
		list = append(list, row{Scenario: floorName, What: m.what, Unit: "x", Ours: v, format: "%.2f", Bar: limit.String(), Met: limit.met(v, 0), hasTarget: true})
	}
	return list
}
