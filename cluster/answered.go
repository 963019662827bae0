package cluster

import (
	"time"

	"go.etcd.io/bbolt"
)

// Answered reports whether the registry still holds the result of req. If it does, a
// write with req changes nothing and returns that result.
func (n *Node) Answered(req Request) (known bool) {
	if req.ID != "" {
		n.read(func(tx *bbolt.Tx) {
			first, ok := get[requestRecord](tx.Bucket(requestBucket), req.ID)
			known = ok && time.Now().UnixNano() < first.Until
		})
	}
	return known
}
