//go:build e2e

package encoders_test

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

const (
	sharedPort = "127.0.0.1:1935"
	rtspPort   = "127.0.0.1:8554"
)

func withEveryListener(c *gateway.Config) {
	c.RTMP, c.Media, c.TURN, c.TURNTLS, c.RTSP = sharedPort, sharedPort, sharedPort, sharedPort, rtspPort
}

// opening is what a client without credentials sends to a listener.
type opening struct {
	address string
	inTLS   bool
	data    []byte
}

func (o opening) send(t *testing.T) net.Conn {
	t.Helper()
	c, err := sim.ClientEnv(t).Network.DialContext(t.Context(), "tcp", o.address)
	if err != nil {
		t.Fatal(err)
	}
	if o.inTLS {
		c = tls.Client(c, &tls.Config{InsecureSkipVerify: true})
	}
	if _, err := c.Write(o.data); err != nil {
		t.Fatal(err)
	}
	return c
}

func isOpen(c net.Conn) bool {
	_ = c.SetReadDeadline(time.Now().Add(time.Microsecond))
	_, err := io.Copy(io.Discard, c)
	return errors.Is(err, os.ErrDeadlineExceeded)
}

// unfinishedCommand returns an RTMP handshake and size bytes of a longer command.
func unfinishedCommand(size int) []byte {
	chunkSize := []byte{2, 0, 0, 0, 0, 0, 4, 1, 0, 0, 0, 0, 0, 1, 0, 0}
	header := []byte{3, 0, 0, 0, 0, 0xff, 0xff, 20, 0, 0, 0, 0}
	return slices.Concat([]byte{3}, make([]byte, 2*1536), chunkSize, header, make([]byte, size))
}

func bindingRequest() []byte { return stun.MustBuild(stun.TransactionID, stun.BindingRequest).Raw }

func TestConnectionsWithoutAdmissionShareOneLimit(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		fixture.Start(t, fixture.WithCertificate(t), withEveryListener)
		binding := bindingRequest()
		oldest := map[string]net.Conn{}
		for name, o := range map[string]opening{
			"detection":     {sharedPort, false, []byte{0}},
			"TLS handshake": {sharedPort, false, []byte{0x16, 3, 1}},
			"RTMP":          {sharedPort, false, unfinishedCommand(1)},
			"RTMPS":         {sharedPort, true, unfinishedCommand(1)},
			"RTSP":          {rtspPort, false, []byte("OPTIONS * RTSP/1.0\r\nCSeq: 1\r\n\r\n")},
			"ICE-TCP":       {sharedPort, false, append(binary.BigEndian.AppendUint16(nil, uint16(len(binding))), binding...)},
			"TURN":          {sharedPort, false, binding},
			"TURN in TLS":   {sharedPort, true, binding},
		} {
			oldest[name] = o.send(t)
		}
		time.Sleep(100 * time.Millisecond)
		for name, c := range oldest {
			if !isOpen(c) {
				t.Errorf("%s: the connection was closed while there was room", name)
			}
		}

		const size, count = 60_000, 800
		var flood []net.Conn
		for o := (opening{sharedPort, false, unfinishedCommand(size)}); len(flood) < count; {
			flood = append(flood, o.send(t))
		}
		time.Sleep(100 * time.Millisecond)
		if held := size * len(slices.DeleteFunc(flood, func(c net.Conn) bool { return !isOpen(c) })); held > 32<<20 {
			t.Errorf("the node holds %d MiB of unfinished commands, want at most 32", held>>20)
		}
		for name, c := range oldest {
			if isOpen(c) {
				t.Errorf("%s: the oldest connection of the address is still open", name)
			}
		}
		newcomer := opening{sharedPort, true, unfinishedCommand(1)}.send(t)
		if _, err := io.ReadFull(newcomer, make([]byte, 1+2*1536)); err != nil {
			t.Errorf("the handshake of a new client: %v", err)
		}
	})
}

func TestOnlyAdmissionKeepsAConnection(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r := fixture.StartRoom(t, func(c *gateway.Config) { c.TURN = "127.0.0.1:3478" })
		e := publish(t, r.Node, r.StreamKey().Secret, pcma, nil)
		c := opening{"127.0.0.1:3478", false, bindingRequest()}.send(t)
		for range 4 {
			time.Sleep(9 * time.Second)
			_, _ = c.Write(bindingRequest()) // fails once it is closed
		}
		if isOpen(c) {
			t.Error("requests without credentials have kept a connection to TURN open")
		}
		e.wantConnected(t, time.Second, true)
	})
}

func TestOversizedRTSPRequestsAreRefusedAtOnce(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		fixture.Start(t, func(c *gateway.Config) { c.RTSP = rtspPort })
		options, long := "OPTIONS rtsp://"+rtspPort+"/ RTSP/1.0\r\nCSeq: 1\r\n", strings.Repeat("a", 64<<10)
		for name, input := range map[string]string{
			"request line":   "OPTIONS /" + long,
			"request header": options + "A: " + long,
			"request body":   options + "Content-Length: 4000000000\r\n\r\n",
			"requests":       strings.Repeat(options+"A: "+long[:1000]+"\r\n\r\n", 66),
		} {
			c := opening{address: rtspPort}.send(t)
			_, _ = io.WriteString(c, input) // the node need not read it all
			time.Sleep(3 * time.Second)
			if isOpen(c) {
				t.Errorf("%s: the connection is still open after 3 s", name)
			}
		}
	})
}
