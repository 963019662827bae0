// Package restart lets WHIP sessions and the state of rooms outlive the node's process (ADR 104).
//
// A [Store] is a directory with a record for each WHIP session and for each occupied room. A [Journal]
// resumes what the earlier process has left there, and then keeps the records current. Only a
// standalone node has records of rooms: in a cluster, the other nodes report a node's loss.
//
// One goroutine writes, and nothing waits for it but the stop. Journal.writing is taken before Journal.mu.
package restart
