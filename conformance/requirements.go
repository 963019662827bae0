package conformance

import "fmt"

// groups lists the requirement groups and their sizes. Every requirement either has a
// check or is listed in exempt.
var groups = []struct {
	name string
	rows int
}{
	{"WHIP-HTTP", 9},
	{"WHIP-POST", 18},
	{"WHIP-OFFER", 26},
	{"WHIP-ANS", 20},
	{"WHIP-LOC", 3},
	{"WHIP-ETAG", 5},
	{"WHIP-PATCH", 14},
	{"WHIP-TRK", 13},
	{"WHIP-RST", 16},
	{"WHIP-DEL", 12},
	{"WHIP-CORS", 11},
	{"WHIP-LINK", 13},
	{"WHIP-LB", 12},
	{"WHIP-AUTH", 11},
	{"WHIP-PROB", 5},
	{"WHIP-SIM", 11},
	{"WHIP-EXT", 4},
	{"WHIP-CONC", 6},
	{"WHIP-RTP", 13},
	{"WHIP-ICE", 7},
	{"WHIP-TURN", 12},
	{"WHEP-HTTP", 11},
	{"WHEP-POST", 14},
	{"WHEP-ANS", 14},
	{"WHEP-CTR", 18},
	{"WHEP-OLD", 4},
	{"WHEP-IDLE", 9},
	{"WHEP-PATCH", 6},
	{"WHEP-TRK", 6},
	{"WHEP-RST", 7},
	{"WHEP-DEL", 7},
	{"WHEP-LB", 4},
	{"WHEP-LINK", 3},
	{"WHEP-AUTH", 3},
	{"WHEP-EXT", 3},
	{"WHEP-SEC", 3},
	{"WHEP-SSE", 24},
	{"WHEP-LAY", 10},
	{"WHEP-PLAY", 7},
}

// rowIDs returns the IDs of all requirements in order.
func rowIDs() []string {
	var list []string
	for _, g := range groups {
		for n := range g.rows {
			list = append(list, fmt.Sprintf("%s-%02d", g.name, n+1))
		}
	}
	return list
}

// Exempt is a requirement that the suite does not test, with the reason.
type Exempt struct {
	ID     string `json:"id"`
	Reason string `json:"reason"`
}

// exempt maps requirement IDs to the reason why they are not tested.
var exempt = map[string]string{
	"WHIP-HTTP-06": "client requirement: not observable on a server",
	"WHIP-LINK-12": "client option: not observable on a server",
	"WHIP-LB-01":   "client requirement: not observable on a server",
	"WHIP-LB-11":   "covered by the cluster tests: needs a draining node",
	"WHIP-AUTH-05": "client requirement: not observable on a server",
	"WHIP-AUTH-11": "covered by the server's own tests: timing cannot be measured reliably over a network",
	"WHIP-EXT-04":  "client requirement: not observable on a server",
	"WHIP-CONC-06": "covered by the server's own tests: needs tokens for two identities",
	"WHIP-TURN-05": "covered by the TURN server's tests: the server should refuse any peer that the suite could provide",
	"WHIP-TURN-10": "covered by the TURN server's tests: its path to its own media port is not visible from outside",
	"WHIP-TURN-12": "covered by the network lab: needs a client behind a symmetric NAT",
	"WHEP-LB-03":   "covered by the server's own tests: needs more viewers than this suite opens",
	"WHEP-AUTH-03": "covered by the server's own tests: needs a second, publish-only token",
	"WHEP-SSE-17":  "player requirement: not observable on a server",
	"WHEP-SSE-18":  "covered by the cluster tests: needs a draining node and a second node",
	"WHEP-SSE-20":  "not testable: a server has no cues unless the source sends them, and the suite's publisher does not",
	"WHEP-SSE-24":  "player requirement: not observable on a server",
	"WHEP-LAY-10":  "covered by the bandwidth adaptation tests: needs a shaped link",
	"WHEP-PLAY-06": "covered by the server's own tests: B-frame handling shows in the publisher's session cause, which WHIP does not expose",
}

// Exempts returns the requirements that no check tests, in order.
func Exempts() []Exempt {
	var list []Exempt
	for _, id := range rowIDs() {
		if reason, ok := exempt[id]; ok {
			list = append(list, Exempt{id, reason})
		}
	}
	return list
}
