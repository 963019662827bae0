//go:build e2e && long && linux

package network_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// sumCounts returns the packets seen, lost and retransmitted between two counts.
// Retransmissions are counted in an RTX stream or by their repeated sequence numbers.
func sumCounts(before, after map[uint32]gatewaytest.RTPCount, rtx func(gatewaytest.RTPCount) bool) (packets, lost, resent uint64) {
	for ssrc, c := range after {
		earlier := before[ssrc]
		packets += c.Packets - earlier.Packets
		lost += c.Lost - earlier.Lost
		if rtx(c) {
			resent += c.Packets - earlier.Packets
		} else {
			resent += c.Repeats - earlier.Repeats
		}
	}
	return packets, lost, resent
}

// rtxTypes returns the payload types of the RTX streams in an SDP.
func rtxTypes(sdp string) map[string]bool {
	types := map[string]bool{}
	for line := range strings.Lines(sdp) {
		if rest, found := strings.CutPrefix(line, "a=rtpmap:"); found && strings.Contains(rest, " rtx/") {
			pt, _, _ := strings.Cut(rest, " ")
			types[pt] = true
		}
	}
	return types
}

const (
	lossShare = 0.1
	// lossFrames have enough packets for the link to lose about lossShare of them.
	lossFrames = 180
)

// TestE2ELossTowardsServer drops 10 % of the publisher's packets.
func TestE2ELossTowardsServer(t *testing.T) { checkLossTowardsServer(t, lossFrames) }

func checkLossTowardsServer(t *testing.T, frames int) {
	t.Helper()
	t.Run("ffmpeg", func(t *testing.T) {
		l := harness.NewLossyLab(t)
		publisher := gatewaytest.StartFFmpeg(t, l.Node.URL+"/whip/demo", gatewaytest.FFmpegOptions{Size: "320x180", Namespace: l.Cli})
		const ffmpegRTX = 105
		lossTowardsServer(t, l, frames, publisher.Frames, func(before, after map[uint32]gatewaytest.RTPCount) (uint64, uint64, uint64) {
			return sumCounts(before, after, func(c gatewaytest.RTPCount) bool { return c.PayloadType == ffmpegRTX })
		})
	})
	t.Run("browser", func(t *testing.T) {
		l := harness.NewLossyLab(t)
		publisher := harness.PublishFromPage(t, l.Browser, l.Node.URL+"/publish/demo?auto=1&codec=vp8&width=320&height=180&fps=30&bitrate=800")
		// Chromium fills its retransmission stream with probes for bandwidth,
		// so what it resent is taken from its own count.
		resentBefore := publisher.Report().Out("video").RetransmittedPacketsSent
		lossTowardsServer(t, l, frames, harness.EncodedFrames(publisher), func(before, after map[uint32]gatewaytest.RTPCount) (packets, lost, resent uint64) {
			packets, lost, _ = sumCounts(before, after, func(gatewaytest.RTPCount) bool { return false })
			return packets, lost, uint64(publisher.Report().Out("video").RetransmittedPacketsSent - resentBefore)
		})
	})
}

func lossTowardsServer(t *testing.T, l *harness.LossyLab, frames int, sent func() int, sum func(before, after map[uint32]gatewaytest.RTPCount) (packets, lost, resent uint64)) {
	t.Helper()
	viewer := l.Browser.Open(l.Node.URL+"/play/demo", gatewaytest.PageOptions{})
	viewer.WaitFrames(15, harness.JoinLimit)
	machine := realtime.Watch(t)
	before := l.ToSrv.Counts()
	l.Link.AB.Set(gatewaytest.Impairment{Delay: 10 * time.Millisecond, Loss: lossShare})
	harness.AwaitMostFrames(t, frames, sent, viewer)
	packets, lost, resent := sum(before, l.ToSrv.Counts())
	checkLoss(t, machine, packets, lost, resent)
}

// TestE2ELossTowardsViewer drops 10 % of the packets to the viewer.
func TestE2ELossTowardsViewer(t *testing.T) { checkLossTowardsViewer(t, lossFrames) }

func checkLossTowardsViewer(t *testing.T, frames int) {
	t.Helper()
	l := harness.NewLossyLab(t)
	publisher := gatewaytest.StartFFmpeg(t, l.Node.URL+"/whip/demo", gatewaytest.FFmpegOptions{Size: "320x180", Namespace: l.Srv})
	viewer := l.Browser.Open(l.Node.URL+"/play/demo", gatewaytest.PageOptions{})
	earlier := viewer.WaitFrames(15, harness.JoinLimit)
	rtx := rtxTypes(earlier.Answer)
	if len(rtx) == 0 {
		t.Fatalf("no retransmission stream in the answer\n%s", earlier.Answer)
	}
	machine := realtime.Watch(t)
	before := l.ToCli.Counts()
	l.Link.BA.Set(gatewaytest.Impairment{Delay: 10 * time.Millisecond, Loss: lossShare})
	harness.AwaitMostFrames(t, frames, publisher.Frames, viewer)
	packets, lost, resent := sumCounts(before, l.ToCli.Counts(), func(c gatewaytest.RTPCount) bool { return rtx[strconv.Itoa(int(c.PayloadType))] })
	checkLoss(t, machine, packets, lost, resent)
}

// checkLoss checks the limits on retransmissions under loss.
func checkLoss(t *testing.T, machine *realtime.Machine, packets, lost, resent uint64) {
	t.Helper()
	t.Logf("%d of %d packets lost, %d sent again", lost, packets, resent)
	if share := float64(lost) / float64(packets); share < lossShare/2 || share > lossShare*2 {
		t.Errorf("the link lost %.3f of the packets, want about %.1f", share, lossShare)
	}
	if resent == 0 || resent > 2*lost {
		// A receiver that stalls repeats its requests.
		machine.Errorf("%d packets sent again for %d lost, want some and at most twice as many", resent, lost)
	}
}
