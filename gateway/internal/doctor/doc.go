// Package doctor diagnoses why media does not arrive and suggests remedies.
//
// [Examine] checks a node's configuration and the machine that it runs on. [Glance]
// runs the subset of those checks that is cheap enough for every start. [Visit] checks
// any WHIP or WHEP server from outside, as a client would, over HTTP, ICE and TURN and
// with test media. Each returns a [Report] of [Result]s.
//
// No goroutine outlives the call. The checks contact only hosts that are named by the
// configuration, the URL or the server under test.
package doctor
