package link

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"
)

// FuzzHello checks that an accepted hello marshals back to the bytes that were read.
func FuzzHello(f *testing.F) {
	f.Add(hello{proto: Raft, from: "a", to: "b"}.marshal())
	f.Add(hello{proto: Media}.marshal())
	f.Add([]byte{3, 0, 0})
	f.Add([]byte{1, 65})
	f.Fuzz(func(t *testing.T, text []byte) {
		r := bytes.NewReader(text)
		h, err := readHello(r)
		if err != nil {
			return
		}
		if read := text[:len(text)-r.Len()]; !bytes.Equal(h.marshal(), read) {
			t.Errorf("%q is read as %+v", read, h)
		}
	})
}

// FuzzToken checks that only a token signed by the CA admits a node.
func FuzzToken(f *testing.F) {
	text, err := NewAuthority("test")
	if err != nil {
		f.Fatal(err)
	}
	authority, err := parseAuthority(text)
	if err != nil {
		f.Fatal(err)
	}
	good, _, err := authority.Token("", time.Hour)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add(tokenPrefix + "e30.e30")
	f.Add(tokenPrefix)
	f.Add("")
	f.Fuzz(func(t *testing.T, text string) {
		if err := authority.verifyToken(text, "a"); err == nil && text != good {
			t.Errorf("%q was accepted", text)
		}
	})
}

// FuzzOpen checks that receive returns on any input and delivers no connection.
func FuzzOpen(f *testing.F) {
	text, err := NewAuthority("test")
	if err != nil {
		f.Fatal(err)
	}
	authority, err := parseAuthority(text)
	if err != nil {
		f.Fatal(err)
	}
	cert, err := authority.issueLocal("b", time.Hour)
	if err != nil {
		f.Fatal(err)
	}
	creds, err := newCredentials("b", cert, authority.trusted)
	if err != nil {
		f.Fatal(err)
	}
	secure := &Identity{node: "b", log: slog.New(slog.DiscardHandler), current: creds, lastRefresh: time.Now().Add(time.Hour)}
	secure.load = func() (*credentials, error) { return creds, nil }
	f.Add([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"))
	f.Add(hello{proto: Raft, from: "a", to: "b"}.marshal())
	f.Add([]byte{22, 3, 1, 0, 5, 1, 0, 0, 1, 0})
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, id := range []*Identity{Plain("b"), secure} {
			ctx, cancel := context.WithCancel(t.Context())
			cancel() // no listener will accept
			p := &Port{id: id, http: newChanListener(nil), listeners: map[Protocol]*chanListener{Raft: newChanListener(nil)}}
			in, out := net.Pipe()
			done := make(chan error, 1)
			go func() { // waited for below
				err := p.receive(ctx, &conn{Conn: in})
				in.Close()
				done <- err
			}()
			go func() { _, _ = io.Copy(io.Discard, out) }() // until either end is closed
			_, _ = out.Write(text)                          // the other end may close early
			out.Close()
			if err := <-done; err == nil {
				t.Errorf("%q was delivered", text)
			}
		}
	})
}
