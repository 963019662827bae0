package link_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/test/testwait"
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
	refused := 0
	for range 1100 {
		c, err := outsider.DialContext(t.Context(), "tcp", a.Address())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := c.SetReadDeadline(time.Now().Add(time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			refused++
		}
	}
	ctx, cancel := context.WithTimeout(dialContext(t), testwait.Limit(2*time.Second))
	defer cancel()
	c, err := listen(t, link.Plain("b")).Dial(ctx, a.Address(), "a", link.Raft)
	if err != nil {
		t.Fatalf("a node could not connect: %v", err)
	}
	defer c.Close()
	accepted(t, l).Close()
	if warned := log.count("refused"); warned > 2 || refused == 0 { // the handshake limit and the handshake timeout
		t.Errorf("%d warnings of %d connections, want one for each reason", warned, refused)
	}
}
