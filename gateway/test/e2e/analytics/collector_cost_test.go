//go:build e2e && long && bench && linux

package analytics_test

import (
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// analyticsFrames matches the functions whose time, with that of their callees, is the cost
// of analytics: all its packages, bbolt, and the session table's work for them.
const analyticsFrames = `gateway/internal/analytics|go\.etcd\.io/bbolt|session\.\(\*Session\)\.(emitTransport|usage)`

// TestE2EAnalyticsCost profiles a node with 200 viewers, of which five leave and five join
// every second. The profile is longer than a minute, so it measures every session.
func TestE2EAnalyticsCost(t *testing.T) {
	const viewers, seconds, turnover = 200, 65, 200 * time.Millisecond
	countries := filepath.Join(t.TempDir(), "countries.mmdb")
	fixture.WriteFile(t, countries, fixture.LoopbackCountry(t, "SE"))
	n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off", "--analytics-countries", countries}})
	encoders := []*gatewaytest.Encoder{gatewaytest.FakeEncoder("", 0, 500)}
	gatewaytest.PublishClips(t, n.URL+"/whip/demo", gatewaytest.Way{}, gatewaytest.Senders(encoders, recordingtest.FakeAudio())...)
	fixture.WaitLive(t, n.URL, "demo")
	players := make([]*gatewaytest.WHEPPlayer, viewers)
	for i := range players {
		players[i] = gatewaytest.Play(t, n.URL+"/whep/demo", gatewaytest.Way{})
	}

	pprof := func(args ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "go", append([]string{"tool", "pprof"}, args...)...)
		cmd.Env = append(cmd.Environ(), "PPROF_TMPDIR="+filepath.Dir(countries))
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	profile, fetched := filepath.Join(t.TempDir(), "cpu.pprof"), make(chan error, 1)
	go func() {
		out, err := pprof("-proto", "-output", profile, fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", n.Admin, seconds))
		if err != nil {
			err = fmt.Errorf("%w: %s", err, out)
		}
		fetched <- err
	}()
	replaced := 0
	for tick := time.Tick(turnover); len(fetched) == 0; replaced++ {
		<-tick
		i := replaced % (viewers / 2) // the other half stays
		if err := players[i].Session.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		players[i] = gatewaytest.Play(t, n.URL+"/whep/demo", gatewaytest.Way{})
	}
	if err := <-fetched; err != nil {
		t.Fatal(err)
	}

	top, err := pprof("-top", "-cum", "-unit=ms", "-nodefraction=0", "-focus", analyticsFrames, profile)
	sums := regexp.MustCompile(`accounting for ([\d.]+)(?:ms)?, .* of ([\d.]+)ms total`).FindStringSubmatch(top)
	if err != nil || sums == nil {
		t.Fatalf("pprof: %v\n%s", err, top)
	}
	own, _ := strconv.ParseFloat(sums[1], 64)
	total, _ := strconv.ParseFloat(sums[2], 64)
	t.Logf("analytics took %.0f of %.0f ms of CPU time (%.2f %%) with %d viewers, of which %d were replaced", own, total, 100*own/total, viewers, replaced)
	t.Logf("%.4000s", top)
	realtime.AtMost(t, "percentage of the CPU time that analytics take", 100*own/total, 2)
	want := fmt.Sprintf(`"viewer_sessions":%d,`, viewers+replaced)
	gatewaytest.Eventually(t, "the roll-ups have counted every session", func() bool {
		_, summary := fixture.Get(t, http.DefaultClient, n.URL+"/v1/analytics/summary")
		return strings.Contains(summary, want)
	})
}
