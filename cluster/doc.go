// Package cluster implements the registry: the durable state that all nodes
// share. It holds rooms with their settings and members, signing keys,
// revocations and room ownership. Publications, viewers and media stay on the
// node that serves them.
//
// A [Node] is one replica of the registry. Writes are commands (command.go) that
// are synced to a raft log (logstore.go) and then applied to a state machine
// (fsm.go, apply.go, member.go), which is rebuilt at every start. Reads (read.go)
// use the local state and never block. A single node elects itself and needs no
// cluster port.
//
// With a cluster port (multinode.go), nodes discover each other and form one
// cluster (discovery.go, bootstrap.go). They forward writes to the leader
// (forward.go) and send it heartbeats (liveness.go, loads.go). The leader chooses the
// voters (reconcile.go); the other nodes follow a feed (feed.go, follow.go). A
// node whose disk hangs leaves raft but keeps its rooms (disk_watchdog.go).
//
// Key-value tables are in entry.go, and item.go keeps the items of rooms in them.
// peer.go keeps a node that lost its disk from voting, and upgrade.go
// keeps older nodes away from data they would misread (versions.go). A node whose history
// differs from the leader's, after a restore, leaves the cluster: historystate.go holds
// its standing, and ADR 98 lists the checks.
//
// # Goroutines
//
// Besides raft's own, there is one goroutine for each pending raft call, which
// may outlive its caller. A node with a cluster port also runs a few background
// loops. Close waits for all of them, unless the disk hangs. OnChange runs on the
// goroutine that applies log entries; it may read the registry.
//
// # Locks
//
// Node.mu guards the closed flag. machine.mu guards the current state file and
// the reference counts. streamLayer, addressBook, bootstrapState, leaderTracker,
// heartbeatTracker, writeTimer and notifier each have a mutex for their own
// fields, and discovery has one for the problems that it has logged.
// Only bootstrapState.mu is held during I/O, while a promise is stored,
// and it is taken before any other; otherwise no two of these are held together.
// bbolt has its own locks: one writer, and any number of readers that do not wait
// for it.
package cluster
