// Package relay forwards rooms between nodes, so that each node serves its own viewers
// from a single copy of the media.
//
// A [Pull] brings a room to this node. Each publication at its source appears in the
// local [sfu.Rooms] as a claim with a remote publisher, so viewers, layers, keyframe
// caches and retransmission work as for a local one. [Relay.Serve] is the other end: it
// follows a room and sends it to another node as if that node were a viewer.
//
// # Connections
//
// There is one connection per room and pair of nodes. Packets keep the sequence
// numbers, timestamps and clock of the publisher's node (wire.go), so several
// connections may deliver the same packets and the track drops the duplicates. To
// change its source, a Pull opens a second connection and closes the first once the
// second has caught up (Pull.retire). A broken connection is replaced by one that
// resumes after the last packet received.
//
// A layer is sent while this node or one downstream needs it, and for two seconds after
// that. On a node with a region, that holds for every track (demand.go). Tracks request keyframes and merge concurrent requests.
//
// # The tree
//
// Every publication carries the path of nodes that it came through, and is never
// offered to a node on that path. Two nodes may therefore pull a room from each other,
// each receiving the other's publishers. A node that has reached its fan-out limit
// redirects new nodes to one of its children (tree.go). Each other region is fed through
// one of its nodes (region.go).
//
// # Goroutines
//
// A Pull has one goroutine, plus a reader and a writer per connection. The reader hands
// packets to the tracks' goroutines. Serve writes on the caller's goroutine and starts
// one to read and one to announce publications. Closing a Pull or the Relay waits for them.
//
// # Locks
//
// The lock order is Pull.mu, then Relay.mu or the locks of package sfu, then link.mu. The
// packet path takes link.mu, so it is held only briefly and never across a write.
package relay
