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
		stunFaults(), extensionFaults(), restartFaults(), headFaults(), redirectFaults(), turnFaults(),
	} {
		maps.Copy(all, group)
	}
	maps.Copy(all, twinFaults(all))
	return all
}

// mediaChecks returns the IDs and ID prefixes of the WHIP checks that need a media
// connection.
func mediaChecks() []string {
	return []string{"WHIP-RTP", "WHIP-ICE", "WHIP-DEL-01", "WHIP-DEL-07", "WHIP-DEL-10", "WHIP-RST-08", "WHIP-RST-09", "WHIP-RST-10", "WHIP-TRK-03", "WHIP-OFFER-16", "WHIP-SIM"}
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
