package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/bench"
)

// workingRooms is the number of rooms in the third run of the limit measurement. In a
// single room all viewers need the same packets at the same time, so the last viewer
// waits for all others. On a real node the keyframes of different rooms do not
// coincide.
const workingRooms = 8

// room returns a copy of s whose endpoints refer to another room.
func (s *server) room(suffix string) *server {
	other := *s
	name := "/room-" + suffix
	other.whip = strings.TrimSuffix(s.whip, "/demo") + name
	other.whep = strings.TrimSuffix(s.whep, "/demo") + name
	return &other
}

// generateRooms runs one generator per room concurrently and returns the merged figures
// and the raw reports.
func generateRooms(ctx context.Context, generator string, srv *server, o options, rooms int, l load, window time.Duration) (figures, []json.RawMessage, error) {
	raw, errs := make([]json.RawMessage, rooms), make([]error, rooms)
	var running sync.WaitGroup
	for i := range rooms {
		running.Go(func() { _, raw[i], errs[i] = generate(ctx, generator, srv.room(strconv.Itoa(i+1)), o, l, window) })
	}
	running.Wait()
	if err := errors.Join(errs...); err != nil {
		return figures{}, nil, err
	}
	f, err := mergeReports(raw)
	return f, raw, err
}

// smallRoomFrameRate has no common factor with the large room's frame rate, so the small room's
// frames arrive at every phase of the large room's. At the same rate, a run would measure only the
// phase at which the two generators happened to start. It is high so that the p99 of a short window
// rests on several frames.
const smallRoomFrameRate = 119

// generateWithSmallRoom is generate for one step, beside a room of two viewers.
func generateWithSmallRoom(ctx context.Context, generator string, srv *server, o options, l load, window time.Duration) ([]figures, json.RawMessage, error) {
	var small []figures
	var smallErr error
	var running sync.WaitGroup
	running.Go(func() {
		// The small room joins when half of the large one has, so that their windows coincide.
		joins := time.Duration(float64(l.viewers[0]) / l.ramp * float64(time.Second))
		smallLoad := load{viewers: []int{2}, bitrate: cameraBitrate, frameRate: smallRoomFrameRate, sample: 1, extraSettle: joins / 2}
		small, _, smallErr = generate(ctx, generator, srv.room("small"), o, smallLoad, window)
	})
	steps, raw, err := generate(ctx, generator, srv, o, l, window)
	running.Wait()
	if err := errors.Join(err, smallErr); err != nil {
		return nil, nil, err
	}
	steps[0].SmallRoomP99 = small[0].LatencyP99
	return steps, raw, nil
}

// latencyTarget is the latency that a packet should not exceed.
const latencyTarget = 10.0 // ms

// mergeReports combines the reports of concurrent generators, each of which measured
// the whole server but only its own viewers. Latencies are those of the worst room;
// QuickPercent covers the packets of all rooms.
func mergeReports(reports []json.RawMessage) (sum figures, err error) {
	var packets, quick, all uint64
	var seconds float64
	for _, raw := range reports {
		list, err := read(raw, 1)
		if err != nil {
			return sum, err
		}
		var r bench.Report
		if err := json.Unmarshal(raw, &r); err != nil {
			return sum, fmt.Errorf("paired: report of the load generator: %w", err)
		}
		f, s := list[0], &r.Steps[0]
		sum.Asked += f.Asked
		sum.Connected += f.Connected
		sum.Refused += f.Refused
		sum.Failed += f.Failed
		sum.Published += f.Published
		sum.GeneratorCores += f.GeneratorCores
		sum.LatencyP50 = max(sum.LatencyP50, f.LatencyP50)
		sum.LatencyP99 = max(sum.LatencyP99, f.LatencyP99)
		sum.LossPercent = max(sum.LossPercent, f.LossPercent)
		sum.JoinSeconds = max(sum.JoinSeconds, f.JoinSeconds)
		sum.OtherLoad = max(sum.OtherLoad, f.OtherLoad)
		sum.Short = max(sum.Short, f.Short)
		sum.Profile = f.Profile
		if f.GeneratorLimit != "" {
			sum.GeneratorLimit = f.GeneratorLimit
		}
		sum.Cores += f.Cores / float64(len(reports))
		seconds += f.Cores * s.Media.Seconds / float64(len(reports))
		packets += s.Media.Packets
		for _, b := range s.Histogram {
			all += b.Packets
			if b.UpTo <= latencyTarget {
				quick += b.Packets
			}
		}
	}
	if packets == 0 || all == 0 || sum.Cores == 0 {
		return sum, errors.New("paired: no media was measured in the rooms")
	}
	sum.MicrosPerPacket = rounded(seconds * 1e6 / float64(packets))
	sum.ViewersPerCore = rounded(float64(sum.Connected) / sum.Cores)
	sum.QuickPercent = rounded(100 * float64(quick) / float64(all))
	return sum, nil
}
