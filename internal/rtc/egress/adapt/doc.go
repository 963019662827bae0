// Package adapt estimates the bandwidth of a viewer's link and chooses a video rate for
// it.
//
// A [Controller] takes the viewer's feedback and a ladder of available rates ("rungs"),
// and returns a [Decision]. It uses no clock, randomness or floating point, so the same
// Inputs give the same Decisions on every machine and a trace can be replayed. It has
// no goroutines, locks or allocations.
//
// A link reveals its capacity only while it has a queue, as the rate at which packets
// arrive. The controller therefore steps down when a standing queue grows
// (estimator.go), and steps up after probing with padding to cause a short queue
// (probe.go). Loss alone is weak evidence, because radio links can lose a fifth of all
// packets at any rate.
//
// A [Budget] does the same for several sessions on one link (budget.go), and divides the
// link among them by priority (division.go).
//
// Rates are in bit/s of video on the wire, including the IP header. Audio is never
// throttled, so all measurements are net of its share.
package adapt
