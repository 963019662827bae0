package srt

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/ts"
	"github.com/sluicemedia/sluice/gateway/test/frametest"
	"github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/internal/test/memnet"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const passphrase = "marker-passphrase"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func wantError(t testing.TB, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got error %v, want %v", got, want)
	}
}

func mux(all []bridge.Frame) (b []byte) {
	m := must(ts.NewMuxer(frametest.AAC, frametest.H264))
	for _, f := range all {
		b = append(b, must(m.Mux(f))...)
	}
	return b
}

func demux(b []byte) (all []bridge.Frame, err error) {
	var d ts.Demuxer
	err = d.End(d.Write(b))
	for f, ok := d.Next(); ok; f, ok = d.Next() {
		all = append(all, f)
	}
	return all, err
}

// result is what an encoder sent.
type result struct {
	request bridge.Request
	frames  []bridge.Frame
	err     error
}

// collect returns a handler that accepts after a delay, and reads to the end.
func collect(delay time.Duration) (func(bridge.Encoder), chan result) {
	results := make(chan result, 8)
	return func(e bridge.Encoder) {
		time.Sleep(delay)
		var all []bridge.Frame
		r, err := e.Accept()
		for err == nil {
			var f bridge.Frame
			if f, err = r.Read(); err == nil {
				all = append(all, f)
			}
		}
		results <- result{e.Request(), all, err}
	}, results
}

func serve(t testing.TB, l *Listener, handle func(bridge.Encoder)) {
	t.Helper()
	var wg sync.WaitGroup
	wg.Go(func() { l.Serve(handle) })
	t.Cleanup(func() { l.Close(); wg.Wait() })
}

// simulation is a listener and a client's host in virtual time.
type simulation struct {
	*testing.T
	listener *Listener
	client   *memnet.Host
	log      testlog.Buffer
}

func simulate(t *testing.T, seed uint64, c Config, test func(*simulation)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(seed)
		s := &simulation{T: t, client: network.Host("a", 20*time.Millisecond)}
		c.Log = slog.New(slog.NewTextHandler(&s.log, nil))
		s.listener = must(newListener(must(network.Host("b", 20*time.Millisecond).ListenUDP(netip.MustParseAddrPort("127.0.0.1:8890"))), c))
		test(s)
	})
}

func (s *simulation) dial(o options) (*writer, error) { return s.dialFrom(1, o) }

func (s *simulation) dialFrom(host byte, o options) (*writer, error) {
	conn := connected{must(s.client.ListenUDP(netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, host}), 0))), s.listener.Addr()}
	to, err := call(s.Context(), conn, o)
	if err != nil {
		conn.Close()
		return nil, err
	}
	s.Cleanup(to.close)
	return &writer{must(ts.NewMuxer(frametest.AAC, frametest.H264)), to}, nil
}

// play writes frames at their pace.
func (s *simulation) play(w *writer, all []bridge.Frame) {
	for _, f := range all {
		wantError(s, w.Write(f), nil)
		time.Sleep(20 * time.Millisecond)
	}
}

type connected struct {
	udp.Socket
	remote net.Addr
}

func (c connected) RemoteAddr() net.Addr        { return c.remote }
func (c connected) Write(b []byte) (int, error) { return c.WriteTo(b, c.remote) }

func (c connected) Read(b []byte) (int, error) {
	n, _, err := c.ReadFrom(b)
	return n, err
}

// resolver gives every name one address, or forbids all if it is empty.
type resolver struct {
	bridge.Dialer
	address string
}

func (r resolver) Resolve(context.Context, string) (netip.AddrPort, error) {
	if r.address == "" {
		return netip.AddrPort{}, bridge.ErrAddress
	}
	return netip.ParseAddrPort(r.address)
}

func remote(query, secret string) bridge.Remote {
	return bridge.Remote{URL: must(url.Parse("srt://server.invalid:1?" + query)), Secret: secret}
}
