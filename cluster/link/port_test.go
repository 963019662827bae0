package link_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/test/memnet"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func listen(t *testing.T, id *link.Identity) *link.Port {
	t.Helper()
	p, err := link.Listen("127.0.0.1:0", id, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	return p
}

// listenOnNewHost opens a port in a simulated test, and returns it with its host.
func listenOnNewHost(t *testing.T, id *link.Identity) (*link.Port, *memnet.Host) {
	t.Helper()
	host := sim.Network(t).Host("", 0)
	p, err := link.ListenOn(host, "127.0.0.1:0", id, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	return p, host
}

// dialContext replaces the default dial timeout, which a busy machine can exceed.
func dialContext(t *testing.T) context.Context {
	t.Helper()
	return link.WithDialTimeout(t.Context(), testwait.HangGuard)
}

// bothModes creates a pair of nodes in plaintext or with TLS.
var bothModes = map[string]func(t *testing.T) (a, b *link.Port){
	"plain": func(t *testing.T) (a, b *link.Port) {
		t.Helper()
		return listen(t, link.Plain("a")), listen(t, link.Plain("b"))
	},
	"tls": func(t *testing.T) (a, b *link.Port) {
		t.Helper()
		ca := newAuthority(t, "test")
		return listen(t, member(t, ca, "a")), listen(t, member(t, ca, "b"))
	},
}

// accepted returns the next connection of a listener.
func accepted(t *testing.T, l net.Listener) net.Conn {
	t.Helper()
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestProtocolsAreSeparated(t *testing.T) {
	for name, pair := range bothModes {
		t.Run(name, func(t *testing.T) {
			a, b := pair(t)
			for _, proto := range []link.Protocol{link.Raft, link.Media} {
				l := b.Listener(proto)
				out, err := a.Dial(dialContext(t), b.Address(), "b", proto)
				if err != nil {
					t.Fatal(err)
				}
				in := accepted(t, l)
				if got := link.FromConn(in); got != "a" {
					t.Errorf("protocol %d: from %q, want a", proto, got)
				}
				if got := link.FromConn(out); got != "b" {
					t.Errorf("protocol %d: dialled %q, want b", proto, got)
				}
				if _, err := io.WriteString(out, "ping"); err != nil {
					t.Fatal(err)
				}
				if err := out.Close(); err != nil {
					t.Fatal(err)
				}
				if got, err := io.ReadAll(in); string(got) != "ping" || err != nil {
					t.Errorf("protocol %d: got %q, %v", proto, got, err)
				}
				in.Close()
			}
		})
	}
}

func TestDialRefusals(t *testing.T) {
	for name, pair := range bothModes {
		t.Run(name, func(t *testing.T) {
			a, b := pair(t)
			if _, err := a.Dial(dialContext(t), b.Address(), "b", link.Media); !errors.Is(err, link.ErrRefused) {
				t.Errorf("no listener: got %v, want ErrRefused", err)
			}
			l := b.Listener(link.Media)
			if _, err := a.Dial(dialContext(t), b.Address(), "c", link.Media); !errors.Is(err, link.ErrWrongNode) {
				t.Errorf("another node: got %v, want ErrWrongNode", err)
			}
			l.Close()
			if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
				t.Errorf("accept of a closed listener: got %v, want net.ErrClosed", err)
			}
			if _, err := a.Dial(dialContext(t), b.Address(), "b", link.Media); !errors.Is(err, link.ErrRefused) {
				t.Errorf("closed listener: got %v, want ErrRefused", err)
			}
			l = b.Listener(link.Media)
			c, err := a.Dial(dialContext(t), b.Address(), "", link.Media)
			if err != nil {
				t.Fatalf("reopened listener: %v", err)
			}
			defer c.Close()
			accepted(t, l).Close()
		})
	}
}

func TestPlainTextStaysOnLoopback(t *testing.T) {
	for _, address := range []string{"0.0.0.0:0", ":0", "[::]:0", "192.0.2.1:0", "example.org:0"} {
		p, err := link.Listen(address, nil, slog.New(slog.DiscardHandler))
		if !errors.Is(err, link.ErrPlain) {
			t.Errorf("%s: got %v, want ErrPlain", address, err)
		}
		if err == nil {
			p.Close()
		}
	}
	p, err := link.Listen("localhost:0", nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if host, port, _ := strings.Cut(p.Address(), ":"); host != "localhost" || port == "0" {
		t.Errorf("address %s: want localhost and the chosen port", p.Address())
	}
}

// A node can advertise a host name that it cannot resolve itself.
func TestNameWithoutAddress(t *testing.T) {
	ca := newAuthority(t, "test")
	b, err := link.Listen("sluice.invalid:0", member(t, ca, "b"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	host, port, err := net.SplitHostPort(b.Address())
	if host != "sluice.invalid" || err != nil {
		t.Errorf("address %s, want that name in it", b.Address())
	}
	l := b.Listener(link.Raft)
	c, err := listen(t, member(t, ca, "a")).Dial(dialContext(t), net.JoinHostPort("127.0.0.1", port), "b", link.Raft)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	accepted(t, l).Close()
}

// Close also ends connections that were handed out or are waiting for Accept.
func TestCloseEndsConnections(t *testing.T) {
	for name, pair := range bothModes {
		t.Run(name, func(t *testing.T) {
			a, b := pair(t)
			l := b.Listener(link.Media)
			out, err := a.Dial(dialContext(t), b.Address(), "b", link.Media)
			if err != nil {
				t.Fatal(err)
			}
			in := accepted(t, l)
			waiting, err := a.Dial(dialContext(t), b.Address(), "b", link.Media) // never accepted
			if err != nil {
				t.Fatal(err)
			}
			if err := b.Close(); err != nil {
				t.Fatal(err)
			}
			for name, c := range map[string]net.Conn{"dialled": out, "accepted": in, "waiting": waiting} {
				if _, err := c.Read(make([]byte, 1)); err == nil {
					t.Errorf("%s connection is still open", name)
				}
			}
			if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
				t.Errorf("accept: got %v, want net.ErrClosed", err)
			}
			if _, err := b.Dial(dialContext(t), a.Address(), "a", link.Media); !errors.Is(err, net.ErrClosed) {
				t.Errorf("dial: got %v, want net.ErrClosed", err)
			}
			if _, err := b.Listener(link.Raft).Accept(); !errors.Is(err, net.ErrClosed) {
				t.Errorf("a listener of a closed port: got %v, want net.ErrClosed", err)
			}
		})
	}
}
