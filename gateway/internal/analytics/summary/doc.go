// Package summary combines the roll-ups of all nodes, and keeps those of a node that has left.
//
// The rows that one store has counted are an origin. The Replicator copies each origin to two
// other nodes. A query asks every node which origins it holds, and reads each origin from
// exactly one of them. Removing a node therefore needs no hand-over that could be left half
// done, and a node that returns is not counted twice.
package summary
