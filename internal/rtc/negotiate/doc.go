// Package negotiate parses SDP offers, answers and trickle ICE fragments, and builds the
// gateway's answers and counter-offers. It decides which codecs, header extensions and
// simulcast layers a session uses.
//
// The package does no I/O, starts no goroutines and has no locks. Its functions do not
// modify a parsed Offer. Package session exposes part of it as public API, so errors
// carry that package's prefix.
package negotiate
