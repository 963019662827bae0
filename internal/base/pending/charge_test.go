package pending

import (
	"testing"
	"testing/synctest"

	"github.com/sluicemedia/sluice/internal/test/testledger"
)

func TestChargeTakesOverFromTheEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 1000
		ledger := testledger.Start(t, testledger.Small)
		var s Set
		s.Charge(ledger)
		c := s.Add(ipv6(1, 0), func(error) {}).Charge(size, func() {})
		c.SetQueue(100) // the response to the request that admits the client
		if got := ledger.Usage(0).Heap; got != connectionSize {
			t.Errorf("before admission: got %d bytes, want the entry's %d", got, connectionSize)
		}
		c.Admit()
		if u := ledger.Usage(0); u.Heap != size || u.Bytes["sessions"] != size {
			t.Errorf("after admission: got %v, want %d bytes for sessions", u.Bytes, size)
		}
		c.SetQueue(100)
		if got := ledger.Usage(0).Bytes["queues"]; got < 100 {
			t.Errorf("got %d bytes for the queue, want at least 100", got)
		}
		c.Close()
		if got := ledger.Usage(0).Heap; got != 0 {
			t.Errorf("got %d bytes at the end, want 0", got)
		}
	})
}
