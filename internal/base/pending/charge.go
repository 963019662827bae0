package pending

import (
	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

// Charge counts the memory of a connection that has buffers of its own besides those of a session.
// It takes over from the entry when the client is admitted. The zero value counts nothing.
type Charge struct {
	entry          *Entry
	size           int64
	account, queue *memory.Account
}

// Charge returns a Charge to the client's address, for a connection that takes size bytes besides
// its queue. end closes the connection if it has to give way. The caller calls Close.
func (e *Entry) Charge(size int64, end func()) Charge {
	if e == nil {
		return Charge{}
	}
	e.set.mu.Lock()
	defer e.set.mu.Unlock()
	account := e.set.ledger.Open(memory.Owner{Holder: fairshare.Holder{Subnet: e.subnet}}, memory.Sessions)
	account.OnEnd(end)
	return Charge{e, size, account, account.Part(memory.Queues)}
}

// Check returns memory.ErrShort if the client has yet to be admitted, and has to be refused.
func (c Charge) Check() error {
	if !c.entry.IsPending() {
		return nil
	}
	return c.account.Check()
}

// Admit admits the entry, and charges the connection. It may be called again.
func (c Charge) Admit() {
	c.entry.Admit()
	c.account.Set(c.size)
}

// SetQueue sets the bytes of the send queue. Before admission they count with the entry's input.
func (c Charge) SetQueue(size int) {
	if !c.entry.IsPending() {
		c.queue.SetRounded(size)
	}
}

// Allowance returns how many bytes the send queue may keep.
func (c Charge) Allowance() int64 { return c.queue.Allowance() }

// Close refunds the connection.
func (c Charge) Close() { c.account.Close() }
