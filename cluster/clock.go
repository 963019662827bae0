package cluster

import (
	"context"
	"time"

	"go.etcd.io/bbolt"
)

// correctClock takes the log clock back if a leader's wrong clock has left it far ahead. Until that
// date, every new revocation or entry that expires would otherwise be removed at once. Only the leader
// calls it, before the command next: a follower whose clock is behind would add a command to each of its writes.
func (n *Node) correctClock(ctx context.Context, next []byte) {
	var clock int64
	n.read(func(tx *bbolt.Tx) { clock = int64(getUint(tx, clockKey)) })
	if time.Until(time.Unix(0, clock)) <= expirySlack {
		return
	}
	if c, err := decodeCommand(next); err == nil && c.kind != resetClock {
		_, _ = n.write(ctx, resetClock, Request{}, struct{}{}) // the next write tries again
	}
}

// resetClock sets the log clock to that of the leader, if it is far ahead of that.
func (t *txn) resetClock() result {
	if !t.appended.IsZero() && t.time().Sub(t.appended) > expirySlack {
		t.now = t.appended.UnixNano()
	}
	return result{}
}
