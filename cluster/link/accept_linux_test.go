package link_test

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/base/pending"
)

// A client that floods the port with idle connections neither locks out other nodes nor
// floods the log.
func TestIdleConnectionFlood(t *testing.T) {
	var log logBuffer
	a, err := link.Listen("127.0.0.1:0", link.Plain("a"), slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	l := a.Listener(link.Raft)
	outsider := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}} // Linux has all of 127.0.0.0/8
	var flood []net.Conn
	for range pending.MaxConnections + 50 {
		c, err := outsider.DialContext(t.Context(), "tcp", a.Address())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		flood = append(flood, c)
	}
	c, err := listen(t, link.Plain("b")).Dial(dialContext(t), a.Address(), "a", link.Raft)
	if err != nil {
		t.Fatalf("a node could not connect: %v", err)
	}
	defer c.Close()
	accepted(t, l).Close()
	if _, err := flood[0].Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the oldest connection of the flood: got %v, want EOF", err)
	}
	if warned := log.count("refused"); warned > 2 { // the handshake limit and the handshake timeout
		t.Errorf("got %d warnings, want one for each reason", warned)
	}
}
