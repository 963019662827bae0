//go:build e2e && long && bench && linux

package past_test

import (
	"flag"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

var (
	settleTime  = flag.Duration("settle", time.Minute, "how long streams run before their cost is measured")
	windowTime  = flag.Duration("window", 20*time.Second, "how long their cost is measured")
	limitedTime = flag.Duration("limited", 10*time.Minute, "how long a node with little memory stores streams")
	profileDir  = flag.String("profiles", "", "existing folder for CPU and heap profiles of this tree's node")
)

// cost is that of one stream: a share of a core, and proportional memory above the idle node's.
type cost struct{ percent, mebibytes float64 }

func (c cost) String() string {
	return fmt.Sprintf("%.3f %% of a core and %.2f MiB", c.percent, c.mebibytes)
}

// usage returns the CPU time and the proportional memory of a node and its children.
func (n *loadedNode) usage(t *testing.T) (cpu time.Duration, mebibytes float64) {
	t.Helper()
	const tick = 10 * time.Millisecond
	all, err := procfs.AllProcs()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range all {
		switch stat, err := p.Stat(); {
		case err != nil: // it has ended
			continue
		case p.PID == n.pid:
			cpu += n.CPU(t) + time.Duration(stat.CUTime+stat.CSTime)*tick
		case stat.PPID == n.pid:
			cpu += time.Duration(stat.UTime+stat.STime) * tick
		default:
			continue
		}
		memory, _ := p.ProcSMapsRollup() // zero if it has ended
		mebibytes += float64(memory.Pss) / (1 << 20)
	}
	return cpu, mebibytes
}

// measurement is the cost of a stream on each node, and the cores of the nodes and the senders meanwhile.
type measurement struct {
	costs []cost
	cores *realtime.Cores
}

// measureCosts measures nodes, of which the first runs this tree. They share a core, so a change in
// its speed affects them alike.
func measureCosts(t *testing.T, nodes ...*loadedNode) measurement {
	t.Helper()
	const samples = 20
	harness.Pause(t, *settleTime)
	cores := realtime.WatchCores(t, 0, 1)
	costs, before, began := make([]cost, len(nodes)), make([]time.Duration, len(nodes)), time.Now()
	for i, n := range nodes {
		before[i], _ = n.usage(t)
	}
	for range samples {
		harness.Pause(t, *windowTime/samples)
		for i, n := range nodes {
			cpu, memory := n.usage(t)
			costs[i].percent = 100 * float64(cpu-before[i]) / float64(time.Since(began)) / float64(len(n.rooms))
			costs[i].mebibytes += (memory - n.idle) / samples / float64(len(n.rooms))
		}
	}
	if *profileDir != "" {
		for kind, path := range map[string]string{"cpu": fmt.Sprintf("profile?seconds=%.0f", windowTime.Seconds()), "heap": "heap"} {
			name := strings.ReplaceAll(t.Name(), "/", "-") + "." + kind
			harness.WriteFileIn(t, *profileDir, name, []byte(harness.FetchText(t, "http://"+nodes[0].Admin+"/debug/pprof/"+path)))
		}
	}
	return measurement{costs, cores}
}

// wantRatios prints two costs, and fails if a ratio of the first to the second exceeds its limit. Frames
// wait in memory if the nodes' core is full, or if the senders' is, because they then send in bursts. So too much
// memory alone is inconclusive there.
func wantRatios(t *testing.T, control string, m measurement, maxCPU, maxMemory float64) {
	t.Helper()
	costs := m.costs
	t.Logf("each stream: %v; %s: %v", costs[0], control, costs[1])
	cpu, memory, report := costs[0].percent/costs[1].percent, costs[0].mebibytes/costs[1].mebibytes, t.Logf
	switch {
	case cpu > maxCPU:
		report = t.Errorf
	case memory > maxMemory:
		report = m.cores.Errorf
	}
	report("got %.2f of the CPU time and %.2f of the memory, want at most %v and %v", cpu, memory, maxCPU, maxMemory)
}

// hasLoadRate reports whether a size is about that of a stream of some length, or more.
func hasLoadRate(bytes int64, length time.Duration) bool {
	return float64(bytes) >= 0.9*loadKbps*1000/8*length.Seconds()
}

func (n *loadedNode) spans(t *testing.T, room string) []fixture.DVRSpan {
	t.Helper()
	body := harness.FetchText(t, n.URL+"/v1/rooms/"+room+"/dvr")
	return fixture.Decode[struct{ Items []fixture.DVRSpan }](t, fixture.Response{Body: body}).Items
}

// wantDVR requires that each room has stored its stream up to now, in one span.
func (n *loadedNode) wantDVR(t *testing.T) {
	t.Helper()
	now := time.Now()
	for _, r := range n.rooms {
		var spans []fixture.DVRSpan
		gatewaytest.Eventually(t, r.Name+" is stored", func() bool {
			spans = n.spans(t, r.Name)
			return len(spans) > 0 && spans[len(spans)-1].To.After(now)
		})
		if length := *settleTime + *windowTime; len(spans) != 1 || !hasLoadRate(spans[0].Bytes, length) {
			t.Errorf("%s: got the spans %+v, want one with %v of the stream", r.Name, spans, length)
		}
	}
	if lost := harness.Metric(t, n.Binary, "sluice_dvr_lost_seconds_total"); lost > 0 {
		t.Errorf("got %v lost seconds, want none", lost)
	}
}

// wantRecordings requires that each room is still in its first recording, which has the size of its stream.
func (n *loadedNode) wantRecordings(t *testing.T) {
	t.Helper()
	for _, r := range n.rooms {
		list, length := harness.RecordingsOf(t, n.URL, r.Name), *settleTime+*windowTime
		if len(list) != 1 || list[0].State != recording.Recording || !hasLoadRate(list[0].Bytes, length) {
			t.Errorf("%s: got the recordings %+v, want a running one with %v of the stream", r.Name, list, length)
		}
	}
}

// TestE2EStoredStreamCost compares this tree with the last release whose DVR stored live HLS, and
// with the last release.
func TestE2EStoredStreamCost(t *testing.T) {
	const baseline, streams, whipStreams = harness.FourthRelease, 16, 4
	file, program, release := encodeLoop(t), gatewaytest.Build(t), harness.BuildRelease(t, baseline)
	last := harness.BuildRelease(t, harness.LastRelease)
	for _, s := range []struct {
		name, fields string
		flags        []string
		wantStored   func(*loadedNode, *testing.T)
		cpu, memory  float64
	}{
		{"dvr", withDVR, nil, (*loadedNode).wantDVR, 0.5, 0.1},
		{"recording", `"record":"auto"`, []string{"--record-audio", "original"}, (*loadedNode).wantRecordings, 0.7, 0.7},
	} {
		start := func(t *testing.T, program string, rooms int) *loadedNode {
			t.Helper()
			return startLoadedNode(t, program, rooms, s.fields, s.flags...)
		}
		t.Run(s.name, func(t *testing.T) {
			ours, control := start(t, program, streams), start(t, release, streams)
			sendRTMP(t, file, endless, ours, control)
			wantRatios(t, baseline, measureCosts(t, ours, control), s.cpu, s.memory)
			s.wantStored(ours, t)
		})
		t.Run(s.name+"-last-release", func(t *testing.T) {
			ours, control := start(t, program, streams), start(t, last, streams)
			sendRTMP(t, file, endless, ours, control)
			wantRatios(t, harness.LastRelease, measureCosts(t, ours, control), 1.08, 1.15)
			s.wantStored(ours, t)
		})
		t.Run(s.name+"-160", func(t *testing.T) {
			ours, control := start(t, program, 10*streams), start(t, program, streams)
			sendRTMP(t, file, endless, ours, control)
			wantRatios(t, "of 16", measureCosts(t, ours, control), 1, 1)
			s.wantStored(ours, t)
		})
		t.Run(s.name+"-whip", func(t *testing.T) {
			ours, control := start(t, program, whipStreams), start(t, release, whipStreams)
			sendWHIP(t, ours, control)
			wantRatios(t, baseline, measureCosts(t, ours, control), 1.08, math.Inf(1))
			s.wantStored(ours, t)
		})
	}
	t.Run("dvr-watched", func(t *testing.T) {
		ours, control := startLoadedNode(t, program, streams, withDVR), startLoadedNode(t, release, streams, withDVR)
		sendRTMP(t, file, endless, ours, control)
		ours.watchHLS(t)
		control.watchHLS(t)
		wantRatios(t, baseline, measureCosts(t, ours, control), 1.2, math.Inf(1))
		ours.wantDVR(t)
	})
}

// checksumsOf returns the size and checksum of each frame of a file or URL. It ignores parameter
// sets, which a container may move.
func checksumsOf(t *testing.T, input string, loops int) (sums []string) {
	t.Helper()
	list := recordingtest.FFmpeg(t, "-v", "error", "-stream_loop", strconv.Itoa(loops-1), "-i", input, "-c", "copy", "-bsf:v", "filter_units=remove_types=7|8", "-f", "framecrc", "-")
	for line := range strings.Lines(list) {
		if fields := strings.Fields(strings.ReplaceAll(line, ",", " ")); len(fields) > 5 && line[0] != '#' {
			sums = append(sums, fields[4]+" bytes, "+fields[5])
		}
	}
	if len(sums) == 0 {
		t.Fatalf("%s has no frames", input)
	}
	return sums
}

// TestE2EStoringWithLittleMemory looks for every frame that was sent in the clips of 50 rooms.
func TestE2EStoringWithLittleMemory(t *testing.T) {
	const streams, limit = 50, 512
	file, loops := encodeLoop(t), max(1, int(*limitedTime/loopLength))
	n := startLoadedNode(t, gatewaytest.Build(t), streams, withDVR, "--memory-limit", fmt.Sprint(limit, "MiB"))
	peak := 0.0
	for _, encoder := range sendRTMP(t, file, loops, n) {
		for encoder.Running() {
			harness.Pause(t, time.Second)
			_, memory := n.usage(t)
			peak = max(peak, memory)
		}
		if err := encoder.Err(); err != nil {
			t.Fatalf("an encoder has failed: %v", err)
		}
	}
	t.Logf("the node took at most %.0f MiB", peak)
	if lost := harness.Metric(t, n.Binary, "sluice_dvr_lost_seconds_total"); peak > limit || lost > 0 {
		t.Errorf("got %.0f MiB and %v lost seconds, want at most %d and none", peak, lost, limit)
	}
	sent := checksumsOf(t, file, loops) // ffmpeg sends the priming frame only once
	for _, r := range n.rooms {
		var spans []fixture.DVRSpan
		gatewaytest.Eventually(t, r.Name+" is stored to its end", func() bool {
			spans = n.spans(t, r.Name)
			return len(spans) > 0 && (!spans[0].Open || spans[0].To.Sub(spans[0].From) > time.Duration(loops)*loopLength+time.Second)
		})
		stored := make(map[string]int)
		for _, sum := range checksumsOf(t, n.URL+strings.Replace(fixture.DVRClip, "demo", r.Name, 1)+spans[0].Query(), 1) {
			stored[sum]++
		}
		var missing []string
		for i, sum := range sent {
			stored[sum]--
			if stored[sum] < 0 {
				missing = append(missing, fmt.Sprintf("frame %d (%s)", i, sum))
			}
		}
		if len(missing) > 0 {
			t.Errorf("%s: the first of %d spans lacks some of %d frames: %.400s", r.Name, len(spans), len(sent), strings.Join(missing, "; "))
		}
	}
}
