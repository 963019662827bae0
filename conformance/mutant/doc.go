// Package mutant provides faulty WHIP and WHEP servers for testing the checks of
// package conformance. Each is a proxy in front of a conforming server that breaks
// one rule. Every entry in [Faults] names the check that must detect it.
//
// The backend is unaware of the [Proxy], so the product needs no test hooks. Both
// halves of a session pass through the proxy. For HTTP (exchange.go), a fault may
// change the request, respond itself or change the response. Media passes through a
// UDP relay (relay.go), whose address replaces the candidates of every answer and
// where a fault may drop or forge datagrams. The relay cannot decrypt SRTP or DTLS;
// the cleartext headers are enough.
//
// The faults are implemented in one table per group (methods.go, post.go, ...).
//
// A Proxy runs one goroutine for its HTTP server, one per relay and one per client
// address; Close stops them and waits. Proxy.mu guards the session tables, and
// session.mu guards the state of one session. Neither is held during I/O or while
// taking another lock.
package mutant
