package mutant

import (
	"maps"
	"slices"
)

// behaviour holds the hooks that implement a fault.
type behaviour struct {
	before    func(*exchange)      // may change the request
	after     func(*exchange)      // may change the response; the body is not available for event streams
	intercept func(*datagram) bool // reports whether to drop a datagram
	relayed   func(*turnReply)     // may change a response of the TURN server
	// also lists the IDs or ID prefixes of other checks that the fault is expected to
	// fail, and reason explains why.
	also   []string
	reason string
	// needs is the backend configuration that the fault requires, or "".
	needs string
}

// Backend configurations that a fault may require.
const (
	NeedsTokens = "tokens" // authentication by bearer token
	NeedsReject = "reject" // a second publisher is refused
	NeedsRest   = "rest"   // a separate backend, because the check exhausts the per-address rate limits
)

// behaviours returns the behaviours of all faults by name.
func behaviours() map[string]behaviour {
	all := map[string]behaviour{}
	for _, group := range []map[string]behaviour{
		methodFaults(), postFaults(), offerFaults(), answerFaults(), locationFaults(), patchFaults(), endFaults(),
		corsFaults(), linkFaults(), problemFaults(), mediaFaults(), whepFaults(), eventFaults(), layerFaults(), counterFaults(),
		stunFaults(), extensionFaults(), restartFaults(), headFaults(), refusalFaults(), redirectFaults(), turnFaults(),
	} {
		maps.Copy(all, group)
	}
	maps.Copy(all, twinFaults(all))
	return all
}

// mediaChecks returns the IDs and ID prefixes of the checks that need a publisher's
// media connection.
func mediaChecks() []string {
	return append([]string{
		"WHIP-RTP", "WHIP-ICE", "WHIP-DEL-01", "WHIP-DEL-07", "WHIP-DEL-08", "WHIP-DEL-10", "WHIP-RST-08", "WHIP-RST-09", "WHIP-RST-10", "WHIP-RST-11",
		"WHIP-TRK-03", "WHIP-OFFER-16", "WHIP-SIM",
	}, publishingChecks()...)
}

// publishingChecks returns the WHEP checks that connect a publisher of their own.
func publishingChecks() []string {
	return []string{"WHEP-CTR-08", "WHEP-LAY-06", "WHEP-PLAY-05", "WHEP-SSE-14", "WHEP-SSE-15"}
}

// viewingChecks returns the WHIP checks that connect a viewer to observe the publisher.
func viewingChecks() []string {
	return []string{"WHIP-DEL-01", "WHIP-ICE-06", "WHIP-RST-09", "WHIP-RST-10", "WHIP-RTP-02", "WHIP-RTP-06", "WHIP-RTP-13"}
}

// Excuse returns the IDs or ID prefixes of the other checks that the named fault is
// expected to fail, and the reason.
func Excuse(name string) (also []string, reason string) {
	b := behaviours()[name]
	return b.also, b.reason
}

// TouchesMedia reports whether the named fault intercepts datagrams.
func TouchesMedia(name string) bool { return behaviours()[name].intercept != nil }

// Needs returns the backend configuration that the named fault requires, or "".
func Needs(name string) string { return behaviours()[name].needs }

// Names returns the sorted names of the implemented faults.
func Names() []string { return slices.Sorted(maps.Keys(behaviours())) }
