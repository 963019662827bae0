// Package session implements what WHIP (RFC 9725) and WHEP have in common: sessions, their
// URLs, offers and answers.
//
// A Table holds the sessions of one node. It admits offers, serves PATCH and DELETE, reports
// events and diagnoses sessions that are not working. The packages beside it do the rest:
// negotiate handles SDP, mux owns the media socket, and transport runs ICE, DTLS and SRTP.
//
// A Table runs the socket's read loop, a sweeper that visits each session about once a
// second, and one goroutine for each session that is ending. Table.Close waits for these and
// for the goroutines of the transports.
//
// Locks are taken in this order: patchHandler.mu, Session.restartMu, Session.callbackMu
// (held while a callback runs), proposal.mu, and then those of the transport. Table.mu and
// Session.mu come last and are held only briefly. Session.Close takes no lock that a
// callback could hold, so a callback may close any session, including its own.
package session
