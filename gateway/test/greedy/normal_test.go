//go:build e2e && linux && !race

package greedy_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/rtcp"

	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const (
	normalName       = "normal"
	keyframeDistance = 5 // frames
)

// normalRoom is a room with a publisher and a viewer that the greedy caller must not affect.
type normalRoom struct {
	node   *node
	sent   atomic.Int64 // frames
	viewer *viewer
	first  int // the frame from which the viewer must have all
}

func startNormalRoom(t *testing.T, n *node, byRTMP bool) *normalRoom {
	t.Helper()
	r := &normalRoom{node: n}
	n.operator.must(t, "POST", "/v1/rooms", fmt.Sprintf(`{"name":%q,"wait":true}`, normalName))
	s := r.connectPublisher(t, byRTMP)
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	sending.Go(func() {
		v, start := fakeVideo(), time.Now()
		for i := 0; retry.Sleep(t.Context(), frameInterval) == nil; i++ {
			if err := s.write(v.frame(i%keyframeDistance, i%3*maxPayload, i, time.Since(start))); err != nil {
				t.Errorf("the normal publisher: %v", err)
				return
			}
			r.sent.Add(1)
		}
	})
	r.viewer = watch(t, n.clientAt(t, normalIP).with(mint(t, "viewer", normalName)), normalName)
	r.first = r.nextKeyframe()
	return r
}

// nextKeyframe returns the frame to which a viewer that has just joined may skip from the cached ones.
func (r *normalRoom) nextKeyframe() int {
	return (int(r.sent.Load())/keyframeDistance + 1) * keyframeDistance
}

func (r *normalRoom) connectPublisher(t *testing.T, byRTMP bool) (s stream) {
	t.Helper()
	c := r.node.clientAt(t, normalIP).with(mint(t, "publisher", normalName))
	r.node.admit(t, "the normal publisher", func(ctx context.Context) error {
		if byRTMP {
			w, err := dialRTMP(ctx, c, "rtmp", normalName+"/main")
			s = w
			if err == nil {
				t.Cleanup(func() { w.Close() })
			}
			return err
		}
		p := &reliableStream{peer: newPeer(), history: map[[2]uint32][]byte{}}
		p.packetizer = packetizer{audioType: offeredAudio, videoType: offeredVideo}
		s, p.onRTCP = p, p.retransmit
		t.Cleanup(func() { p.Close() })
		return p.dial(ctx, c, "/whip/"+normalName, "udp")
	})
	return s
}

// admit requires that a normal client gets a session. It may be told to come back only while the
// node is short of CPU, which depends on the machine and on its other work.
func (n *node) admit(t *testing.T, who string, connect func(context.Context) error) {
	t.Helper()
	refusedForCPU := func() float64 {
		const refused = "sluice_admission_refused_total"
		m := n.metrics(t)
		return m.sum(refused) - m.sum(refused, `reason="memory"`) - m.sum(refused, `reason="egress"`)
	}
	for deadline := time.Now().Add(2 * testwait.HangGuard); ; time.Sleep(500 * time.Millisecond) {
		before := refusedForCPU()
		ctx, cancel := context.WithTimeout(t.Context(), testwait.HangGuard)
		err := connect(ctx)
		cancel()
		if err == nil {
			return
		}
		if refusedForCPU() == before || time.Now().After(deadline) {
			n.metrics(t).log(t, "sluice_admission_refused_total", "sluice_memory_bytes")
			t.Fatalf("%s: %v", who, err)
		}
	}
}

// wantNewViewerAndKick requires that another viewer gets media, and that the operator can kick it.
func (r *normalRoom) wantNewViewerAndKick(t *testing.T) {
	t.Helper()
	v := watch(t, r.node.clientAt(t, normalIP).with(mint(t, "newcomer", normalName)), normalName)
	const sessions = "/v1/rooms/" + normalName + "/sessions"
	type session struct{ ID, Identity string }
	for _, s := range decode[struct{ Items []session }](t, r.node.operator.must(t, "GET", sessions, "")).Items {
		if s.Identity == "newcomer" {
			r.node.operator.must(t, "DELETE", sessions+"/"+s.ID, "")
		}
	}
	select {
	case <-v.ended:
	case <-time.After(testwait.HangGuard):
		t.Error("the kicked viewer is still connected")
	}
}

// wantNoLoss requires that the viewer gets everything that has been sent so far.
func (r *normalRoom) wantNoLoss(t *testing.T) {
	t.Helper()
	r.viewer.wantFrames(t, r.first, max(int(r.sent.Load()), r.first))
}

// reliableStream is a WHIP publisher that retransmits every packet on request.
type reliableStream struct {
	*peer
	packetizer packetizer

	historyMu sync.Mutex
	history   map[[2]uint32][]byte // datagrams by SSRC and sequence number
}

func (s *reliableStream) write(f frame) error {
	s.historyMu.Lock()
	defer s.historyMu.Unlock()
	for packet := range s.packetizer.packets(f) {
		datagram, err := s.send(packet)
		if err != nil {
			return err
		}
		s.history[[2]uint32{packet.SSRC, uint32(packet.SequenceNumber)}] = datagram
	}
	return nil
}

func (s *reliableStream) retransmit(packets []rtcp.Packet) {
	s.historyMu.Lock()
	defer s.historyMu.Unlock()
	for _, packet := range packets {
		nack, ok := packet.(*rtcp.TransportLayerNack)
		if !ok {
			continue
		}
		for _, pair := range nack.Nacks {
			for sequence := range pair.Range {
				_, _ = s.conn.Write(s.history[[2]uint32{nack.MediaSSRC, uint32(sequence)}]) // the node asks again
			}
		}
	}
}
