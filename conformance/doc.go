// Package conformance tests any WHIP (RFC 9725) and WHEP (draft-ietf-wish-whep)
// server by its behaviour on the wire.
//
// A [Check] is one numbered requirement: its clause, its level, and a function
// that tests it against a [Target] through a [T]. [Run] runs the applicable checks
// and returns a [Report]. The package knows a server only by its URLs. It builds its
// own HTTP requests and sends media with pion or, where a check needs behaviour
// that pion does not allow, with the low-level [Agent].
//
// Each check runs in its own goroutine, which Run waits for. Its cleanup functions
// close everything that it opened. Checks share only the Target and, in the [Live]
// stage, one publisher (live.go).
package conformance
