package egress

import (
	"runtime"
	"testing"
	"time"
	"unsafe"

	"github.com/pion/rtcp"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// TestJoiningViewerMemory limits a viewer's worst-case memory: catching up with
// transport-wide feedback while losing packets.
func TestJoiningViewerMemory(t *testing.T) {
	const viewers, limit = 300, 10 << 10
	for _, tc := range profiles {
		t.Run(tc.name, func(t *testing.T) {
			client := newFakeClient(t, tc.profile)
			plane := newPlane(discard, discardSocket{})
			t.Cleanup(func() { _ = plane.Close() })
			audio, video := newTrack(48000), newTrack(90000)
			backlog := []*packet.Packet{video.key(base, 0, string(make([]byte, 1000)))}
			for i := range uint64(100) {
				backlog = append(backlog, video.packet(base+1+i, uint32(i)*300, string(make([]byte, 1000))))
			}
			audioSample := audio.packet(base, 0, "s")
			before := heap()
			all := make([]*Viewer, viewers)
			for i := range all {
				v := plane.NewViewer(ViewerConfig{CNAME: "gateway", Streams: defaultStreams()})
				if err := v.Start(client.keys, viewerAddr); err != nil {
					t.Fatal(err)
				}
				v.Stream("audio").Bind(audio, packet.Format{PayloadType: 111, ClockRate: 48000}, nil)
				v.Stream("audio").Write(audioSample)
				s := v.Stream("video")
				s.next, s.reached = 100, 100
				s.Bind(video, videoFormat, backlog)
				all[i] = v
			}
			plane.paceNow(time.Now())
			nack := client.encrypt(&rtcp.TransportLayerNack{SenderSSRC: 1, MediaSSRC: videoSSRC, Nacks: []rtcp.NackPair{{PacketID: 101, LostPackets: 3}}})
			for _, v := range all {
				if err := v.HandleRTCP(append(make([]byte, 0, len(nack)), nack...)); err != nil {
					t.Fatal(err)
				}
			}
			if st := plane.Stats(); st.CatchingUp != viewers || st.Retransmitted != 3*viewers {
				t.Fatalf("got %+v, want %d catching up, each with 3 retransmissions", st, viewers)
			}
			each := int64(heap()-before) / viewers
			t.Logf("%d bytes a viewer, %d of them the queue", each, unsafe.Sizeof(backlog[0])*uintptr(cap(all[0].Stream("video").catchup.queue)))
			if each > limit {
				t.Errorf("got %d bytes a viewer, want at most %d", each, limit)
			}
			runtime.KeepAlive(all)
		})
	}
}

// Packets that share an entry are counted separately.
func TestRetransmitLog(t *testing.T) {
	a := &retransmitLog{}
	const index = 5<<30 + 17
	steps := []struct {
		index uint64
		at    time.Duration
		want  bool
	}{
		{index, 70 * time.Second, true},
		{index, 70*time.Second + 9*time.Millisecond, false}, // too soon
		{index, 70*time.Second + 10*time.Millisecond, true},
		{index + 1, 70*time.Second + 10*time.Millisecond, true},
		{index, 131070 * time.Millisecond, true}, // the 16-bit time is about to wrap
		{index, 131079 * time.Millisecond, false},
		{index, 131080 * time.Millisecond, true},
		{index, 131090 * time.Millisecond, true},
		{index, 131100 * time.Millisecond, true},
		{index, 131110 * time.Millisecond, true},
		{index, 131120 * time.Millisecond, true},
		{index, 131130 * time.Millisecond, true},
		{index, 131140 * time.Millisecond, true},
		{index, 131150 * time.Millisecond, false},      // maxRetransmits reached
		{index + 256, 131150 * time.Millisecond, true}, // replaces the entry
		{index + 256, 131159 * time.Millisecond, false},
		{index + 256, 131160 * time.Millisecond, true},
		{index + maxNACKAge, 131160 * time.Millisecond, true},
	}
	for i, s := range steps {
		if got := a.allow(s.index, s.at, 10*time.Millisecond); got != s.want {
			t.Errorf("step %d: got %v, want %v", i, got, s.want)
		}
	}
	if maxRetransmits >= 1<<retransmitBits {
		t.Errorf("maxRetransmits %d does not fit in %d bits", maxRetransmits, retransmitBits)
	}
	if size := unsafe.Sizeof(retransmitLog{}); size > 1152 { // its allocation size class
		t.Errorf("got %d bytes, want at most 1152", size)
	}
}
