//go:build e2e && long && bench && linux

package direct_test

import (
	"math"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// reportGaps reports the longest time without a new picture that each of two guests has seen of
// the other during an action.
func reportGaps(t *testing.T, guests []*harness.Guest, limit time.Duration, action func()) {
	t.Helper()
	for i, g := range guests {
		g.WatchFrames(guests[1-i].Name)
	}
	action()
	for i, g := range guests {
		realtime.AtMost(t, g.Name+"'s longest gap", g.LongestGap(guests[1-i].Name), limit)
	}
}

func TestE2EDirectCallFigures(t *testing.T) {
	t.Run("recording", func(t *testing.T) {
		l := startDirectLab(t, `"direct":"auto"`)
		guests := l.joinBoth(directCamera, directCamera)
		reportBitRates(l)
		parts, recorded := recordCall(l.DirectCall, guests)
		for _, part := range parts {
			missing := recorded - time.Duration(part.Duration)*time.Millisecond
			realtime.AtMost(t, "error in the recorded length of "+part.Publication, missing.Abs(), time.Second)
		}
	})
	for _, b := range blockages {
		t.Run("blocked "+b.name, func(t *testing.T) {
			l := startDirectLab(t, `"direct":"auto"`)
			guests := l.joinBoth(directCamera, directCamera)
			reportGaps(t, guests, 3*time.Second, func() { l.fallBack(b, guests) })
		})
	}
	t.Run("drain", func(t *testing.T) {
		c, guests := startCallOnTwoNodes(t, harness.PeerCamera)
		reportGaps(t, guests, maxMoveGap, func() { drainOwner(c, guests) })
	})
	t.Run("moderation", func(t *testing.T) {
		c, _, guests := harness.StartLocalDirectCall(t)
		for _, mute := range []string{muteAudio, muteBoth} {
			realtime.AtMost(t, "silence after "+mute, muteAnn(c, guests, mute), 200*time.Millisecond)
		}
		realtime.AtMost(t, "a kicked peer is gone after", kickBob(c, guests), 2*time.Second)
	})
}

// reportBitRates measures a direct call on the wire, and compares that with Ann's own report.
func reportBitRates(l *directLab) {
	t := l.T
	t.Helper()
	const settle, window = 10 * time.Second, 8 * time.Second
	harness.Pause(t, settle)
	start, node, direct := time.Now(), l.bytes("node"), l.bytes("direct")
	harness.Pause(t, window)
	seconds := time.Since(start).Seconds()
	node, direct = 8*(l.bytes("node")-node)/seconds, 8*(l.bytes("direct")-direct)/seconds
	state, reported := l.AwaitStandby(2), 0.0
	for _, p := range state.Peers {
		if p.Identity == "ann" {
			reported = float64(p.MeshBitrate)
		}
	}
	realtime.AtMost(t, "bit/s through the node", math.Round(node), 10_000) // connectivity checks and RTCP remain
	realtime.AtLeast(t, "bit/s from Ann to Bob", math.Round(direct), 100_000)
	realtime.AtMost(t, "relative error of mesh_bitrate", math.Abs(reported-direct)/direct, 0.05)
	realtime.AtLeast(t, "participants that the measured uplinks allow", state.Limit, 3)
	l.AwaitSessions(0)
}
