// Package webhook posts room events to the endpoints that the operator has configured,
// signed according to Standard Webhooks (https://www.standardwebhooks.com).
//
// An [Outbox] owns a file that holds each event, once per endpoint, until that endpoint
// has accepted it. Events are written to disk before they are sent. A crash therefore
// loses only the events of the last moment, and events delivered in that moment are
// sent again with the same ID.
//
// The events of a room reach an endpoint in order, one at a time, and rooms do not
// block each other. An event that an endpoint keeps rejecting, or that is too old,
// becomes a dead letter: it is kept for the operator, and its room continues without
// it.
//
// Each event is charged to its room. At any limit of memory or disk, the room that has the
// most gives way.
//
// One writer goroutine modifies the file, apart from replays and handovers. Each
// endpoint has a dispatcher goroutine and a fixed number of workers.
//
// The lock order is store.writeMu, endpoint.mu, store.mu. No other lock is acquired
// while Outbox.mu is held. Only store.writeMu is held during I/O.
package webhook
