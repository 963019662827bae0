// Package room creates, changes and ends rooms, and mutes their publications.
//
// A room is either registered, with its settings in the registry, or implicit: it
// exists only in the SFU, from its first publisher until it is empty. Any change to
// an implicit room registers it. A reconciler keeps the SFU's copy of each registered
// room up to date on every node.
//
// The folders below it hold what every kind of room has: its log, mutes and recordings, and
// its place in the cluster.
package room
