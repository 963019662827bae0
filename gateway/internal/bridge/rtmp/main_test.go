package rtmp

import (
	"bytes"
	"context"
	"encoding/hex"
	"io"
	"net"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// virtual runs a subtest in virtual time.
func virtual(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// data decodes words in hexadecimal. A word that begins with an apostrophe is text.
func data(s string) (b []byte) {
	for word := range strings.FieldsSeq(s) {
		if text, ok := strings.CutPrefix(word, "'"); ok {
			b = append(b, text...)
		} else {
			b = append(b, must(hex.DecodeString(word))...)
		}
	}
	return b
}

// script is a peer that sends fixed bytes and closes.
type script struct {
	net.Conn
	in     io.Reader
	out    bytes.Buffer
	closed bool
}

func newScript(in []byte) *script { return &script{in: bytes.NewReader(in)} }

func (s *script) Read(b []byte) (int, error)     { return s.in.Read(b) }
func (s *script) Write(b []byte) (int, error)    { return s.out.Write(b) }
func (s *script) Close() error                   { s.closed = true; return nil }
func (*script) RemoteAddr() net.Addr             { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }
func (*script) SetDeadline(time.Time) error      { return nil }
func (*script) SetReadDeadline(time.Time) error  { return nil }
func (*script) SetWriteDeadline(time.Time) error { return nil }

// wire encodes messages.
func wire(messages ...message) []byte {
	s := newScript(nil)
	_ = newConn(s).send(messages...)
	return s.out.Bytes()
}

// greeting returns a client's handshake, followed by chunks.
func greeting(chunks []byte) []byte {
	return append(append(hello(), make([]byte, handshakeSize)...), chunks...)
}

var (
	connectRoom = commandMessage(0, "connect", 1, object{{"app", "room"}})
	publishKey  = commandMessage(1, "publish", 0, nil, "key")
)

// publishing returns an encoder that sends chunks after its publish command, and its reader.
func publishing(chunks []byte) (*script, bridge.Reader) {
	s := newScript(append(greeting(wire(connectRoom, publishKey)), chunks...))
	r := must(must(Handshake(s)).Accept())
	s.out.Reset()
	return s, r
}

func readAll(r bridge.Reader) (all []bridge.Frame, err error) {
	defer r.Close()
	for {
		f, err := r.Read()
		if err != nil {
			return all, err
		}
		all = append(all, f)
	}
}

// dialer returns a connection that is already open.
type dialer struct {
	bridge.Dialer
	conn   net.Conn
	dialed string
}

func (d *dialer) DialContext(_ context.Context, _, address string) (net.Conn, error) {
	d.dialed = address
	return d.conn, nil
}

func (d *dialer) DialTLSContext(ctx context.Context, network, address string) (net.Conn, error) {
	return d.DialContext(ctx, network, "TLS "+address)
}

func remote(address, secret string) bridge.Remote {
	return bridge.Remote{URL: must(url.Parse(address)), Secret: secret}
}
