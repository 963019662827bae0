//go:build e2e && long && bench && linux

package links_test

import (
	"cmp"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

var seed = flag.Uint64("seed", 1, "the seed of the links' losses")

const (
	watchTime         = 36 * time.Second
	shortGOP, longGOP = 60, 250 // frames
	frozenAfter       = 200 * ms
	maxSoundOffset    = 80 * ms
	tolerance         = 300 * ms // of the time without a moving picture
)

type scenario struct {
	name     string
	up, down faults // of the publisher and of the viewer
	gop      int
	firefox  bool
	inSync   bool // sound and picture must stay together
}

func scenarios() []scenario {
	narrow, far := faults{rtt: 40 * ms, rate: 1500e3, queue: 100 * ms}, faults{rtt: 250 * ms, loss: 0.02}
	return []scenario{
		{name: "clean", down: faults{rtt: 40 * ms}, inSync: true},
		{name: "narrow", down: narrow, inSync: true},
		{name: "narrow-long-gop", down: narrow, gop: longGOP, inSync: true},
		{name: "loss", down: faults{rtt: 80 * ms, loss: 0.05}},
		{name: "far", down: far, inSync: true},
		{name: "far-firefox", down: far, firefox: true},
		{name: "heavy-loss", down: faults{rtt: 100 * ms, loss: 0.15}},
		{name: "bursts", down: faults{rtt: 60 * ms, loss: 0.04, burst: 80 * ms}},
		{name: "stalls", down: faults{rtt: 40 * ms, stall: periodic{400 * ms, 5 * time.Second}}},
		{name: "cuts", down: faults{rtt: 60 * ms, outage: periodic{1500 * ms, 12 * time.Second}}, gop: longGOP},
		{name: "outages", down: faults{rtt: 40 * ms, outage: periodic{3 * time.Second, 15 * time.Second}}, gop: longGOP},
		{name: "uplink-loss", up: faults{rtt: 80 * ms, loss: 0.03}},
		{name: "too-narrow", down: faults{rtt: 40 * ms, rate: 800e3, queue: 200 * ms}},
	}
}

// TestE2ELinkFigures plays each kind of link from Sluice and from MediaMTX, at the same time.
func TestE2ELinkFigures(t *testing.T) {
	servers := [2]server{sluice(gatewaytest.Build(t)), mediaMTX(gatewaytest.Tool(t, "mediamtx"))}
	publishers := map[int]publisher{shortGOP: ffmpegPublisher(encodeH264(t, shortGOP)), longGOP: ffmpegPublisher(encodeH264(t, longGOP))}
	for _, c := range scenarios() {
		t.Run(c.name, func(t *testing.T) {
			c.gop, c.up.rtt, c.down.rtt = cmp.Or(c.gop, shortGOP), cmp.Or(c.up.rtt, cleanRoundTrip), cmp.Or(c.down.rtt, cleanRoundTrip)
			publish := publishers[c.gop]
			if c.firefox {
				publish = vp8Publisher(t, c.gop)
			}
			var results [2]result
			t.Run("play", func(t *testing.T) {
				for i, name := range []string{"sluice", "mediamtx"} {
					t.Run(name, func(t *testing.T) {
						t.Parallel()
						results[i] = c.watch(t, startSession(t, servers[i], publish, c.firefox, *seed))
					})
				}
			})
			ours, theirs := results[0], results[1]
			t.Logf("\nSluice:   %v\nMediaMTX: %v", ours, theirs)
			if c.name != "too-narrow" { // where MediaMTX gives up the audio instead
				realtime.AtMost(t, "time without a moving picture", ours.first+ours.frozen, theirs.first+theirs.frozen+tolerance)
			}
			realtime.AtMost(t, "concealed audio, %", ours.concealed, theirs.concealed+1)
			if c.inSync {
				realtime.AtMost(t, "offset of the sound", ours.soundOffset.Abs(), maxSoundOffset)
			}
		})
	}
}

func mediaMTX(program string) server {
	return func(t *testing.T, in *gatewaytest.Namespace) (whip, whep string) {
		t.Helper()
		const address = serverAddress + ":8889"
		dir := t.TempDir()
		config := fmt.Sprintf("rtsp: false\nrtmp: false\nhls: false\nsrt: false\nwebrtcAddress: %s\nwebrtcLocalUDPAddress: %s:8189\n"+
			"webrtcIPsFromInterfaces: false\nwebrtcAdditionalHosts: [%[2]s]\npaths:\n  all_others:\n", address, serverAddress)
		cmd := in.Command(t.Context(), program, harness.WriteFileIn(t, dir, "mediamtx.yml", []byte(config)))
		cmd.Dir = dir
		gatewaytest.StartProcess(t, "mediamtx", cmd, nil)
		gatewaytest.Eventually(t, "MediaMTX listens", func() bool {
			conn, err := in.Dial(t.Context(), "tcp", address)
			return err == nil && conn.Close() == nil
		})
		return "http://" + address + "/show/whip", "http://" + address + "/show/whep"
	}
}

// result is what a viewer saw and heard.
type result struct {
	first, frozen, longest time.Duration // frozen sums the gaps over frozenAfter since the first frame
	delay                  time.Duration // from sending to display: the median of the last third
	concealed              float64       // percent of the audio
	// soundOffset is the worst median of five marks, after the first keyframe interval. Firefox has none.
	soundOffset time.Duration
}

func (r result) String() string {
	return fmt.Sprintf("first frame %v, frozen %v, longest %v, delay %v, %.1f %% concealed, sound late by %v",
		r.first.Round(ms), r.frozen.Round(ms), r.longest.Round(ms), r.delay.Round(ms), r.concealed, r.soundOffset.Round(ms))
}

func (c scenario) watch(t *testing.T, s *session) result {
	t.Helper()
	s.join(t, func() {
		c.up.apply(t, s.uplink, *seed)
		c.down.apply(t, s.downlink, *seed)
	})
	if !c.firefox {
		harness.WatchMarks(s.page)
	}
	end := s.joined.Add(watchTime)
	harness.Pause(t, time.Until(end))
	r := result{first: watchTime, concealed: s.page.Report().In("audio").ConcealedSince(gatewaytest.RTPStats{})}
	frames := append(s.page.Frames(), gatewaytest.Frame{At: time.Now()})
	var delays []time.Duration
	for i, f := range frames[:len(frames)-1] {
		gap := frames[i+1].At.Sub(f.At)
		r.first, r.longest = min(r.first, f.At.Sub(s.joined)), max(r.longest, gap)
		if gap > frozenAfter {
			r.frozen += gap
		}
		if f.Number >= 0 && end.Sub(f.At) < watchTime/3 {
			delays = append(delays, f.At.Sub(s.clock.due(f.Number)))
		}
	}
	if len(delays) > 0 {
		r.delay = harness.Percentile(delays, 50)
	}
	if !c.firefox {
		r.soundOffset = worstOffset(t, s.page, s.joined.Add(r.first+time.Duration(c.gop)*time.Second/frameRate), end)
	}
	return r
}

// worstOffset takes medians, because a single offset also depends on the display and the scheduler.
func worstOffset(t *testing.T, page *gatewaytest.Page, from, to time.Time) (worst time.Duration) {
	t.Helper()
	const window = 5 * time.Second
	var medians []time.Duration
	for _, offsets := range harness.MarkOffsets(page, from, max(0, to.Sub(from).Truncate(window)), window) {
		if len(offsets) < 3 {
			continue
		}
		median := harness.Percentile(offsets, 50)
		medians = append(medians, median.Round(ms))
		if median.Abs() > worst.Abs() {
			worst = median
		}
	}
	t.Logf("the sound is late by %v", medians)
	return worst
}
