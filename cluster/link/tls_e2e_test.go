//go:build e2e

package link_test

import (
	"io"
	"net"
	"testing"

	"github.com/sluicemedia/sluice/cluster/link"
)

// An idle connection is closed after the handshake timeout and delays no other
// connection.
func TestHandshakeTimeout(t *testing.T) {
	t.Parallel()
	for name, pair := range bothModes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := pair(t)
			silent, err := net.Dial("tcp", b.Address())
			if err != nil {
				t.Fatal(err)
			}
			defer silent.Close()
			l := b.Listener(link.Raft)
			c, err := a.Dial(dialContext(t), b.Address(), "b", link.Raft)
			if err != nil {
				t.Fatal(err)
			}
			accepted(t, l).Close()
			c.Close()
			if _, err := io.ReadAll(silent); err != nil {
				t.Errorf("got %v, want EOF", err)
			}
		})
	}
}
