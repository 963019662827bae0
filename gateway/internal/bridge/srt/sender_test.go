package srt

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/datarhei/gosrt/packet"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/ts"
	"github.com/sluicemedia/sluice/gateway/test/frametest"
)

// lossyConn loses all NAKs, and the first transmission of the messages from first to last.
type lossyConn struct {
	net.Conn
	first, last uint32
}

func (c lossyConn) Write(b []byte) (int, error) {
	p, _ := parsePacket(b)
	if h := p.Header(); !h.IsControlPacket && !h.RetransmittedPacketFlag && h.MessageNumber >= c.first && h.MessageNumber <= c.last {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c lossyConn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if p, ok := parsePacket(b[:n]); !ok || p.Header().ControlType != packet.CTRLTYPE_NAK {
			return n, err
		}
	}
}

func TestSenderRepeatsUnrequestedPackets(t *testing.T) {
	for name, lost := range map[string]uint32{"one packet": 1, "several rounds": 2*maxUnrequested + 1} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, Config{Latency: maxLatency}, func(s *simulation) { // the receiver skips nothing
				handle, results := collect(0)
				serve(s, s.listener, handle)
				conn := connected{must(s.client.ListenUDP(netip.MustParseAddrPort("127.0.0.1:0"))), s.listener.Addr()}
				w := &writer{must(ts.NewMuxer(frametest.AAC, frametest.H264)), must(call(s.Context(), lossyConn{conn, 10, 9 + lost}, plain))}
				sent := frametest.Clip(50)
				for _, f := range sent {
					wantError(s, w.Write(f), nil)
				}
				time.Sleep(bridge.SilenceTimeout / 4)
				wantError(s, w.Close(), nil)
				frametest.Want(s, (<-results).frames, sent)
			})
		})
	}
}
