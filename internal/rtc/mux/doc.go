// Package mux demultiplexes the media port. It routes STUN connectivity checks to their
// Owner by ufrag, and DTLS, RTP and RTCP by source address. ICE-TCP connections and TURN
// allocations join in as a Path, and a STUN or TURN server can share the port.
//
// A viewer implements Owner itself and answers checks with the Responder. A publisher uses
// a Route, which passes its checks and DTLS records on to pion/ice through Mux.Publishers,
// and its media to a MediaReceiver.
//
// The caller runs the read loop, Mux.Run, on one goroutine. TCPServer.Serve reads on its
// caller's goroutine and starts one writer per connection. Owners are called on these
// reading goroutines, or on the one that calls Path.Receive.
//
// An owner's lock, such as Route.mu, is taken before Mux.mu, and no owner is called while
// Mux.mu is held. TCPServer.mu is taken before tcpConn.mu.
//
// Errors reach callers through package session and carry its prefix.
package mux
