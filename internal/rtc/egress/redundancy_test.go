package egress

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

func TestRedundancyFollowsLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLossyViewer(t, 0)
		for _, step := range []struct {
			loss             float64
			settle           time.Duration
			depth, low, high int // the last two limit the packets of FlexFEC per 100 of video
		}{
			{0, 0, 0, 0, 0},
			{0.015, 15 * time.Second, 1, 10, 34},
			{0.06, 15 * time.Second, 2, 33, 67},
			{0.15, 15 * time.Second, 3, 33, 67},
			{0, time.Minute, 0, 0, 0},
			{0.5, 15 * time.Second, 0, 0, 0}, // looks like a full link
		} {
			l.loss = step.loss
			l.play(step.settle)
			before := l.Stats().Redundant
			red, fec := countRedundancy(l.play(2 * time.Second))
			fec /= lossyPackets
			if l.audioDepth() != step.depth || (red > 0) != (step.depth > 0) || fec < step.low || fec > step.high {
				t.Errorf("got the depth %d in %d packets and %d %% of FlexFEC, want %+v", l.audioDepth(), red, fec, step)
			}
			if counted := l.Stats().Redundant > before; counted != (step.depth > 0) {
				t.Errorf("at a loss of %v, got redundant bytes counted: %v", step.loss, counted)
			}
		}
	})
}

func TestRedundancyStaysWithinTheLimitOfThePlane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLossyViewer(t, 0.05)
		for _, step := range []struct {
			limit    int64
			red, fec bool
		}{{math.MaxInt64, true, true}, {200_000, true, false}, {0, false, false}, {2_000_000, true, true}} {
			l.plane.LimitRedundancy(step.limit)
			l.play(3 * time.Second)
			before := l.Stats().Redundant
			red, fec := countRedundancy(l.play(time.Second))
			if rate := 8 * int64(l.Stats().Redundant-before); (red > 0) != step.red || (fec > 0) != step.fec || rate > step.limit {
				t.Errorf("got %d packets of redundant audio and %d of FlexFEC, at %d bit/s, want %+v", red, fec, rate, step)
			}
		}
		l.Stop()
		if got := l.plane.redundancy.reserved.Load(); got != 0 {
			t.Errorf("got %d bit/s reserved after the viewer has left, want 0", got)
		}
	})
}

// A repair packet is longer than the packets that it covers.
func TestRepairPacketsThatDoNotFitEndOnlyFlexFEC(t *testing.T) {
	for name, tc := range map[string]struct{ videoSize, mtu int }{
		"the viewer's path": {videoSize: 1100, mtu: 1100 + 44},
		"any path":          {videoSize: maxSegment - 44, mtu: maxSegment},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := startLossyViewer(t, 0.02)
				l.videoSize, l.mtu = tc.videoSize, tc.mtu
				l.play(15 * time.Second)
				if red, fec := countRedundancy(l.play(time.Second)); red == 0 || fec > 0 || l.sendsFEC() {
					t.Errorf("got %d packets of redundant audio and %d of FlexFEC (planned: %v), want only audio", red, fec, l.sendsFEC())
				}
			})
		})
	}
}

func TestOnlyBlocksThatFitAPacketAreReserved(t *testing.T) {
	for size, want := range map[int]int{160: 3, 320: 2, 400: 1, 800: 0} {
		synctest.Test(t, func(t *testing.T) {
			l := startLossyViewer(t, 0.15)
			l.audioSize = size
			l.play(5 * time.Second)
			for _, p := range l.play(lossyTick) {
				if sent := len(p.Payload)/size - 1; p.SSRC == audioSSRC && (sent != want || l.audioDepth() != want) {
					t.Errorf("got the depth %d and %d blocks of %d bytes, want %d", l.audioDepth(), sent, size, want)
				}
			}
		})
	}
}

func TestLateAudioIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLossyViewer(t, 0.15)
		l.play(5 * time.Second)
		var blocks []int
		for _, n := range []uint64{1, 3, 2, 4, 5} {
			l.writeAudio(l.ticks + n)
			blocks = append(blocks, len(l.client.takeRTP(audioSSRC)[0].Payload)/l.audioSize-1)
		}
		if want := []int{3, 0, 0, 3, 3}; !slices.Equal(blocks, want) {
			t.Errorf("got %v blocks, want %v", blocks, want)
		}
	})
}

// A mute, a layer switch and a new publisher all bind the streams again.
func TestRedundancyContinuesAcrossSources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLossyViewer(t, 0.15)
		sent := l.play(5 * time.Second)
		old := fmt.Appendf(nil, "%p", l.audio)
		l.changeSources()
		after := l.play(10 * lossyTick)
		if red, fec := countRedundancy(after); red != 9 || fec < 10 {
			t.Errorf("got %d packets of redundant audio and %d of FlexFEC in ten frames, want 9 and at least 10", red, fec)
		}
		for _, p := range after {
			if p.SSRC == audioSSRC && bytes.Contains(p.Payload, old) {
				t.Errorf("got audio of the old source in %q", p.Payload)
			}
		}
		checkRepairPackets(t, append(sent, after...))
	})
}

// The blocks depend on the viewer's loss at the time, so the packet could not be encrypted in the same way again.
func TestAudioWithBlocksOnDemandIsNotRetransmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLossyViewer(t, 0.05)
		l.play(5 * time.Second)
		for _, p := range l.play(lossyTick) {
			if p.SSRC == audioSSRC && p.PayloadType != redFormat.REDPayloadType {
				t.Fatal("got plain Opus, want redundant audio")
			} else if p.SSRC == audioSSRC {
				l.client.nack(l.Viewer, audioSSRC, p.SequenceNumber)
			}
		}
		if got := l.client.takeRTP(audioSSRC); len(got) > 0 {
			t.Errorf("got %d retransmissions, want none", len(got))
		}
	})
}

// The viewer reports the loss that earns the most redundancy, and requests every packet again and again.
func TestFalseFeedbackAtMostDoublesTheTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const length = 20 * time.Second
		l := startLossyViewer(t, 0.12)
		var seqs []uint16
		var total int
		for range length / (5 * lossyTick) {
			for _, p := range l.play(5 * lossyTick) {
				total += len(p.Payload)
				if p.SSRC == videoSSRC {
					seqs = append(seqs, p.SequenceNumber)
				}
			}
			seqs = seqs[max(0, len(seqs)-150):]
			if err := l.HandleRTCP(l.client.encrypt(&rtcp.TransportLayerNack{MediaSSRC: videoSSRC, Nacks: rtcp.NackPairsFromSequenceNumbers(seqs)})); err != nil {
				t.Fatal(err)
			}
		}
		media := int(l.Stats().Bytes)
		if limit := 2*media + repairReserve + repairPerSec*int(length.Seconds()); total > limit || total < 2*media*9/10 {
			t.Errorf("got %d bytes for %d of media, want about twice that, and at most %d", total, media, limit)
		}
	})
}

func TestRedundancyDoesNotAllocate(t *testing.T) {
	plane := newPlane(discard, discardSocket{})
	t.Cleanup(func() { _ = plane.Close() })
	v := plane.NewViewer(ViewerConfig{CNAME: "gateway", Streams: lossyStreams()})
	if err := v.Start(testKeys(t, gcm), viewerAddr); err != nil {
		t.Fatal(err)
	}
	audio, video, voice, picture := v.Stream("audio"), v.Stream("video"), newTrack(48000), newTrack(90000)
	video.Adapt(oneLayer{}, nil)
	audio.Bind(voice, redFormat, nil)
	video.Bind(picture, videoFormat, nil)
	const runs = 500
	var packets [][2]*packet.Packet
	for n := range uint64(2 * runs) {
		frame := picture.key(base+n, uint32(n)*3000, string(make([]byte, 1000)))
		frame.Marker = true
		packets = append(packets, [2]*packet.Packet{voice.packet(base+n, uint32(n)*960, "audio"), frame})
	}
	v.redundancy = &redundancy{depth: maxDepth, block: minFECBlock}
	got := testing.AllocsPerRun(runs, func() {
		audio.Write(packets[0][0])
		video.Write(packets[0][1])
		packets = packets[1:]
		plane.flushAll()
	})
	if redundant := v.Stats().Redundant; got != 0 || redundant < runs/minFECBlock*1000 {
		t.Errorf("got %v allocations a frame and %d redundant bytes, want none, and FlexFEC", got, redundant)
	}
}
