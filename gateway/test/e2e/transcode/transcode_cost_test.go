//go:build e2e && long && bench && linux

package transcode_test

import (
	"context"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestE2ETranscodeDelay compares when the source's frames and those of each rung are
// complete in the SFU, from where both take the same path.
func TestE2ETranscodeDelay(t *testing.T) {
	file := harness.LadderFile(t, "1280x720", 2500)
	ladderVersions(t, func(t *testing.T, program string) {
		n := gatewaytest.Start(t, func(c *gateway.Config) { c.FFmpeg, c.TranscodeSlots = program, 1 })
		room := fixture.NewLadderRoom(t, n.Client, n.LocalURL(), "demo", "")
		harness.LadderPublish(t, file, room)
		gatewaytest.ViewPackets(t, n.LocalURL(), "demo", fixture.CodecNamed(t, "H264"))
		awaitJob(room)
		harness.Pause(t, 3*time.Second)
		follower, err := n.Rooms().Follow("demo")
		if err != nil {
			t.Fatal(err)
		}
		defer follower.Close()
		layers := slices.DeleteFunc(follower.Offers()[0].Tracks, func(t *sfu.Track) bool { return t.Offer().Kind != "video" })
		if len(layers) != 3 {
			t.Fatalf("got %d layers, want the source and two rungs", len(layers))
		}
		arrivals := ladderArrivals(t, layers, 15*time.Second)
		for i, rung := range arrivals[1:] {
			var delays []time.Duration
			for timestamp, at := range rung {
				if source, ok := arrivals[0][timestamp]; ok {
					delays = append(delays, at.Sub(source).Round(100*time.Microsecond))
				}
			}
			slices.Sort(delays)
			if len(delays) == 0 {
				t.Fatalf("got none of the source's %d frames", len(arrivals[0]))
			}
			rid := layers[1+i].Offer().Layer.RID
			t.Logf("%s adds %v at p95", rid, delays[len(delays)*95/100])
			realtime.AtLeast(t, rid+": frames", len(delays), 400)
			realtime.AtMost(t, rid+": added delay at the median", delays[len(delays)/2], 50*time.Millisecond)
		}
	})
}

// ladderArrivals returns the arrival time of each track's frames by timestamp.
func ladderArrivals(t *testing.T, tracks []*sfu.Track, d time.Duration) (all []map[uint32]time.Time) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	var reading sync.WaitGroup
	defer reading.Wait()
	for _, track := range tracks {
		reader, err := frameio.Tap(track, nil)
		if err != nil {
			t.Fatal(err)
		}
		arrived := make(map[uint32]time.Time)
		all = append(all, arrived)
		reading.Go(func() {
			defer reader.Close()
			for f, err := reader.Read(ctx); err == nil; f, err = reader.Read(ctx) {
				arrived[uint32(f.Time)] = f.Arrived
			}
		})
	}
	return all
}

// ladderWindow is a multiple of the clip's length, so that every window has the same frames.
const ladderWindow = 8 * time.Second

// ladderCores returns the cores that processes use during ladderWindow.
func ladderCores(t *testing.T, clocks ...func(testing.TB) time.Duration) (cores []float64) {
	t.Helper()
	since := time.Now()
	for _, cpu := range clocks {
		cores = append(cores, cpu(t).Seconds())
	}
	harness.Pause(t, ladderWindow)
	for i, cpu := range clocks {
		cores[i] = (cpu(t).Seconds() - cores[i]) / time.Since(since).Seconds()
	}
	return cores
}

// ladderAlone returns the cores of ffmpeg making a job's rungs from the file in real time.
func ladderAlone(t *testing.T, program string, job gatewaytest.Transcoder, file string) float64 {
	t.Helper()
	trim := regexp.MustCompile(`^trim=start=[\d.]+,`)
	args := []string{"-y", "-nostdin", "-v", "error", "-filter_threads", "1", "-threads", "1", "-re", "-stream_loop", "-1", "-an", "-i", file}
	for _, arg := range job.Args[slices.Index(job.Args, "-i")+2:] {
		if strings.HasPrefix(arg, "pipe:") {
			arg = "/dev/null"
		}
		args = append(args, trim.ReplaceAllString(arg, ""))
	}
	cmd := exec.Command(program, args...)
	p := gatewaytest.StartProcess(t, "ffmpeg alone", cmd, nil)
	harness.Pause(t, 2*time.Second)
	cores := ladderCores(t, gatewaytest.Transcoder{PID: cmd.Process.Pid}.CPU)[0]
	_ = cmd.Process.Kill()
	<-p.Done()
	return cores
}

// TestE2ETranscodeCost alternates between a node that receives a stream, transcodes it and
// serves one viewer, and ffmpeg alone with the same encoder options.
func TestE2ETranscodeCost(t *testing.T) {
	for _, source := range []struct {
		name, size string
		kbps       int
	}{{"720p30", "1280x720", 2500}, {"1080p30", "1920x1080", 5000}} {
		t.Run(source.name, func(t *testing.T) {
			file := harness.LadderFile(t, source.size, source.kbps)
			ladderVersions(t, func(t *testing.T, program string) {
				node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off", "--ffmpeg", program, "--transcode-slots", "1"}})
				room := fixture.NewLadderRoom(t, http.DefaultClient, node.URL, "demo", "")
				harness.LadderPublish(t, file, room)
				idle := ladderCores(t, node.CPU)[0]
				if n := len(node.Transcoders()); n > 0 || harness.Metric(t, node, "sluice_transcode_starts_total") > 0 {
					t.Errorf("got %d transcoders, or an earlier one, for an unwatched room", n)
				}
				t.Logf("unwatched: no transcoder, and %.3f cores for the node", idle)
				gatewaytest.ViewPackets(t, node.URL, "demo", fixture.CodecNamed(t, "H264"))
				var ratios, totals []float64
				for range 3 {
					awaitJob(room)
					harness.Pause(t, 2*time.Second)
					jobs := node.Transcoders()
					if len(jobs) != 1 {
						t.Fatalf("got %d transcoders, want 1", len(jobs))
					}
					cores := ladderCores(t, node.CPU, jobs[0].CPU)
					room.SetTranscode("off")
					testwait.Eventually(t, "the transcoder has ended", func() bool { return len(node.Transcoders()) == 0 })
					alone := ladderAlone(t, program, jobs[0], file)
					t.Logf("cores: node %.3f, its ffmpeg %.3f, ffmpeg alone %.3f", cores[0], cores[1], alone)
					ratios, totals = append(ratios, (cores[0]+cores[1])/alone), append(totals, cores[0]+cores[1])
					room.SetTranscode("auto")
				}
				slices.Sort(ratios)
				slices.Sort(totals)
				t.Logf("a %s ladder takes %.2f cores, %.3f times those of ffmpeg alone (the median of %.3f)", source.name, totals[1], ratios[1], ratios)
				realtime.AtMost(t, "CPU, relative to ffmpeg alone", ratios[1], 1.2)
				reportDropped(t, node)
			})
		})
	}
}
