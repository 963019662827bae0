// Package calls rings identities, and gives those who answer a private room.
//
// A call is an entry of the registry, and each change is a compare-and-swap. Any node can
// therefore serve any request, one of two concurrent answers wins, and a call outlives
// every node. Each node follows the entries and passes the changes to its own streams.
//
// The folders below it hold what else only calls need: presence, direct connections, data
// channels and waiting rooms.
package calls
