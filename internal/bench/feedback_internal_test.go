package bench

import (
	"slices"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"
)

// TestBrowserFeedback loses two packets and repairs one of them.
func TestBrowserFeedback(t *testing.T) {
	v, sock := connectedViewer(t)
	keys := func() *srtp.Context {
		c, err := srtp.CreateContext(make([]byte, 16), make([]byte, 14), srtp.ProtectionProfileAes128CmHmacSha1_80)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	server := keys()
	v.in, v.feedback, v.start = keys(), newFeedback(), time.Now()
	v.answer.addSection([]string{"video", "9", "UDP/TLS/RTP/SAVPF", "106", "107"})
	v.answer.addMapping("107 rtx/90000")
	v.answer.addMapping("3/sendonly " + twccURI)
	var transportNumber byte
	send := func(payloadType uint8, number uint16, payload ...byte) {
		p := rtp.Packet{Version: 2, PayloadType: payloadType, SSRC: uint32(payloadType), SequenceNumber: number, Payload: payload}
		transportNumber++
		if err := p.SetExtension(3, []byte{0, transportNumber}); err != nil {
			t.Fatal(err)
		}
		raw, err := p.Marshal()
		if err == nil {
			raw, err = server.EncryptRTP(nil, raw, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		v.handle(raw, len(raw), 0, v.start.Add(time.Duration(transportNumber)*time.Millisecond))
	}
	receive := func() (requested []uint16, arrivals int) {
		for _, datagram := range sock.sent {
			raw, err := server.DecryptRTCP(nil, datagram, nil)
			if err != nil {
				t.Fatal(err)
			}
			packets, err := rtcp.Unmarshal(raw)
			if err != nil {
				t.Fatal(err)
			}
			switch p := packets[0].(type) {
			case *rtcp.TransportLayerNack:
				requested = append(requested, p.Nacks[0].PacketList()...)
			case *rtcp.TransportLayerCC:
				arrivals += len(p.RecvDeltas)
			}
		}
		sock.sent = nil
		return requested, arrivals
	}

	send(106, 65534, 1)
	send(106, 1, 1)
	if got, _ := receive(); !slices.Equal(got, []uint16{65535, 0}) {
		t.Errorf("requested %v, want 65535 and 0", got)
	}
	send(107, 1, 255, 255, 1)
	send(107, 2, 0, 1, 1) // a probe repeats a packet that has arrived
	v.sendFeedback()
	if got, arrivals := receive(); !slices.Equal(got, []uint16{0}) || arrivals != 4 {
		t.Errorf("requested %v and reported %d arrivals, want 0 and 4", got, arrivals)
	}
	for range 2 * maxRequests {
		v.sendFeedback()
	}
	if got, _ := receive(); len(got) != maxRequests-2 {
		t.Errorf("%d more requests, want %d", len(got), maxRequests-2)
	}
	if got := v.totals(); got.packets != 3 || got.missing != 1 || got.requested != 2 || got.repaired != 1 || got.duplicates != 0 {
		t.Errorf("got %+v, want 3 packets, 1 missing, 2 requested and 1 repaired", got)
	}
}
