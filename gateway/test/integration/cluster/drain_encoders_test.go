package cluster_test

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whip"
)

// beyondEncoderGrace is a number of frames that last longer than a stopping node keeps
// its last encoders by default.
const beyondEncoderGrace = 135

func waitingForEncoders(deadline time.Duration) func(*gateway.Config) {
	return func(c *gateway.Config) {
		if c.Node == "n1" {
			c.DrainEncoders, c.DrainDeadline = "wait", deadline
		}
	}
}

// startEncoder publishes to "room" without reading the session's events, like OBS and ffmpeg.
func startEncoder(t *testing.T, n fixture.Node) *gatewaytest.Publisher {
	t.Helper()
	p := gatewaytest.Publish(t, n.URL(), "room", 30, fixture.CodecNamed(t, "VP8"))
	testwait.Eventually(t, "the room is live", func() bool { return n.IsLive("room") })
	return p
}

// stopInBackground stops a node as SIGTERM does, and returns a function that reports
// whether it has stopped.
func stopInBackground(n fixture.Node) (hasStopped func() bool) {
	stopped := make(chan error, 1)
	go func() { stopped <- n.Stop() }() // the node's cleanup reports the error
	return func() bool { return len(stopped) > 0 }
}

// drainStatus is the progress of a drain, as the API returns it.
type drainStatus struct {
	Phase    string `json:"phase"`
	Sessions int    `json:"sessions_left"`
	Encoders int    `json:"plain_publishers"`
	ETA      int    `json:"eta_s"`
}

func drainStatusOf(t *testing.T, n fixture.Node) (s drainStatus) {
	t.Helper()
	n.Get(t, "/v1/nodes/self/drain", &s)
	return s
}

func TestWaitForEncodersEndsBeforeTheDeadline(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const deadline = 8 * time.Second
		nodes := fixture.StartNodes(t, 2, waitingForEncoders(deadline))
		startEncoder(t, nodes[0])
		start, hasStopped := time.Now(), stopInBackground(nodes[0])
		testwait.Eventually(t, "the encoder is closed", func() bool { return len(nodes[0].Sessions().List()) == 0 })
		if took := time.Since(start); took < deadline/2 || took > deadline {
			t.Errorf("the encoder was closed after %v, want that in the second half of %v", took, deadline)
		}
		testwait.Eventually(t, "the node has stopped", hasStopped)
	})
}

func TestKickOverridesWaitForEncoders(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.StartNodes(t, 2, waitingForEncoders(2*time.Minute))[0]
		startEncoder(t, n)
		n.Do(t, "POST", "/v1/nodes/self/drain", fixture.AsJSON, `{"publishers":"kick"}`)
		testwait.Eventually(t, "the node is drained", func() bool { return drainStatusOf(t, n).Phase == "drained" })
	})
}

// The requests to reconnect are spread over time, so most publishers have to wait for theirs.
func TestKickSparesPublishersThatReconnect(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.StartNodes(t, 2, waitingForEncoders(2*time.Minute))[0]
		var publishers []*gatewaytest.Staying
		for _, publication := range []string{"room/a", "room/b", "room/c"} {
			publishers = append(publishers, gatewaytest.PublishStaying(t, publication, keyframeInterval, fixture.CodecNamed(t, "VP8"), n.URL())...)
		}
		time.Sleep(time.Second) // for their event streams to open
		n.Do(t, "POST", "/v1/nodes/self/drain", fixture.AsJSON, `{"publishers":"kick"}`)
		testwait.Eventually(t, "the node is drained", func() bool {
			got := drainStatusOf(t, n)
			if got.Encoders > 0 {
				t.Fatalf("got %+v, want no publisher that cannot be asked to reconnect", got)
			}
			return got.Phase == "drained"
		})
		for _, p := range publishers {
			for step := range p.Steps {
				if step.What == whip.Lost {
					t.Error("a publisher was disconnected, want it to move")
				}
				if step.What == whip.Lost || step.What == whip.Moved {
					break
				}
			}
		}
	})
}

// A restart would close the encoder, so the settings must apply without one.
func TestDrainSettingsAreReloaded(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		other := fixture.StartNodes(t, 1)[0]
		cfg := fixture.LoopbackConfig(t)
		cfg.Node, cfg.Cluster, cfg.Join, cfg.DrainDeadline = "n2", "127.0.0.1:0", []string{other.ClusterAddress()}, 0
		started, log, hangup, set := fixture.StartReloadable(t, cfg)
		started.WaitReady(t)
		n := fixture.AsNode(started)
		reload := func() {
			t.Helper()
			before := log.Count("configuration reloaded")
			set(cfg, nil)
			hangup <- syscall.SIGHUP
			testwait.Eventually(t, "the reload", func() bool { return log.Count("configuration reloaded") > before })
		}
		startEncoder(t, n)
		cfg.DrainEncoders, cfg.DrainDeadline = "wait", 2*time.Minute
		reload()
		if got := fixture.Decode[drainStatus](t, n.Do(t, "POST", "/v1/nodes/self/drain", fixture.AsJSON, `{}`)); got.ETA < 60 {
			t.Fatalf("got %+v, want the reloaded deadline of 2 minutes", got)
		}
		hasStopped := stopInBackground(n)
		testwait.Eventually(t, "the node waits", func() bool { return log.Count("node waits for encoders to end") == 1 })
		cfg.DrainEncoders = "close"
		reload()
		testwait.Eventually(t, "the node has stopped", hasStopped)
	})
}

func TestDrainEncodersIsChecked(t *testing.T) {
	t.Parallel()
	cfg := fixture.DefaultConfig(t)
	if cfg.DrainEncoders != "close" {
		t.Errorf("got the default %q, want close", cfg.DrainEncoders)
	}
	for mode, valid := range map[string]bool{"": true, "close": true, "wait": true, "kick": false} {
		cfg.DrainEncoders = mode
		if err := cfg.Check(); (err == nil) != valid || !valid && !strings.Contains(err.Error(), "drain-encoders: want close or wait") {
			t.Errorf("%q: got %v", mode, err)
		}
	}
}
