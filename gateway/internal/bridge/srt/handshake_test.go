package srt

import (
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/datarhei/gosrt/packet"

	"github.com/sluicemedia/sluice/gateway/internal/bridge/ts"
	"github.com/sluicemedia/sluice/gateway/test/frametest"
)

// lengthening is a connection that appends eight bytes to one type of handshake extension, as
// libsrt 1.6 does.
type lengthening struct {
	net.Conn
	kind    packet.CtrlSubType
	changed int // handshakes
}

func (c *lengthening) Write(b []byte) (int, error) { return c.Conn.Write(c.lengthen(b)) }

func (c *lengthening) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	return copy(b, c.lengthen(b[:n])), err
}

func (c *lengthening) lengthen(b []byte) []byte {
	const at, size = headerSize + 48, 4 + 12 // of the first extension
	p, ok := parsePacket(b)
	if !ok || !isHandshake(p) || len(b) < at+size || binary.BigEndian.Uint16(b[at:]) != uint16(c.kind) {
		return b
	}
	c.changed++
	b = slices.Concat(b[:at+size], []byte("instance"), b[at+size:])
	b[at+3] += 2 // its length in words
	return b
}

func TestLongerHandshakeExtension(t *testing.T) {
	for name, kind := range map[string]packet.CtrlSubType{"from the caller": packet.EXTTYPE_HSREQ, "from the listener": packet.EXTTYPE_HSRSP} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, Config{Passphrase: passphrase}, func(s *simulation) {
				handle, results := collect(0)
				serve(s, s.listener, handle)
				socket := must(s.client.ListenUDP(netip.MustParseAddrPort("127.0.0.1:0")))
				defer socket.Close()
				conn := &lengthening{Conn: connected{socket, s.listener.Addr()}, kind: kind}
				to, err := call(s.Context(), conn, options{streamID: plain.streamID, passphrase: passphrase, latency: defaultLatency})
				wantError(s, err, nil)
				w := &writer{must(ts.NewMuxer(frametest.AAC, frametest.H264)), to}
				s.play(w, frametest.Clip(5))
				time.Sleep(time.Second)
				w.Close()
				got := <-results
				wantError(s, got.err, io.EOF)
				frametest.Want(s, got.frames, frametest.Clip(5))
				if conn.changed != 1 || got.request.Key != "marker-key" {
					s.Errorf("got the key %q after %d longer handshakes, want the caller's after 1", got.request.Key, conn.changed)
				}
			})
		})
	}
}
