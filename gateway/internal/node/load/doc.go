// Package load measures the load of a node and decides whether to admit new sessions.
//
// A [Monitor] samples the process and its media path about ten times a second and
// consults the admission controller for every offer. The controller is pure arithmetic
// with no clock of its own: it takes samples and requests and returns decisions.
//
// The controller separates predicted load from observed overload. It predicts the CPU
// share of the process and of the busiest shard, adding the cost of a viewer for each
// admitted session that the measurements do not include yet. Overload shows as delayed
// packets, delayed goroutines and datagrams dropped by sockets. It means that the limit
// is currently too high for this machine, so the limit falls to the present load and
// then recovers slowly.
//
// A burst of joins (burst.go) raises both kinds of signals for a moment. [Monitor.Wait]
// therefore lets an offer wait if it fits the load from before the burst.
//
// A lightly loaded node admits all sessions, however slow its machine is, because
// refusing viewers would not make it faster. Light load is determined from packet
// counts rather than from times, which other processes inflate. A full link (link.go)
// and the memory limit (limits.go) apply at any load.
//
// Monitor.Run is the only goroutine. Monitor.mu guards the controller and the queues.
// The only callback made with it held is Source.Census, which takes no lock.
package load
