// Package transport runs ICE, DTLS and SRTP for one publisher or viewer, and diagnoses
// connection problems. It reports to its owner through the Session interface.
//
// A Publisher wraps a pion PeerConnection, but decrypts media itself and demultiplexes it
// into IncomingTracks. A Viewer answers ICE checks itself, runs DTLS only for the handshake,
// and passes the SRTP keys to package egress. Both receive datagrams from package mux.
//
// A Publisher runs one goroutine in addition to pion's, for RTCP feedback and for the
// packets that the mux's read loop does not handle itself. A Viewer runs
// one during its handshake and one briefly for each late DTLS alert, and has none
// otherwise. Neither has a timer for timeouts: the owner calls Sweep about once a second.
//
// Locks are taken in this order: a slot of ViewerGroup.resumes, Viewer.resumeMu, Viewer.mu
// or Publisher.mu, and then the locks of the handshakeLimiter, the mux and package egress.
//
// Errors reach callers through package session and carry its prefix.
package transport
