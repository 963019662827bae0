package conformance

import (
	"fmt"
	"slices"
	"strings"
)

// Level is the requirement level of a check.
type Level string

// The levels. Client marks client behaviour that the standard allows or forbids and
// that a server must handle. Choice marks behaviour that the standard leaves to the
// server; such a check accepts every permitted option unless Target.Strict is set.
const (
	Must      Level = "MUST"
	MustNot   Level = "MUST NOT"
	Should    Level = "SHOULD"
	ShouldNot Level = "SHOULD NOT"
	May       Level = "MAY"
	Client    Level = "CLIENT"
	Choice    Level = "PROD"
)

// Binding reports whether l is MUST or MUST NOT, so that a failure means that the
// server does not conform.
func (l Level) Binding() bool { return l == Must || l == MustNot }

// Advised reports whether l is SHOULD or SHOULD NOT.
func (l Level) Advised() bool { return l == Should || l == ShouldNot }

// Stage is the room state that a check needs.
type Stage uint8

// The stages, in the order in which they run when there is only one room.
const (
	Idle  Stage = iota // no publisher is live; the check may open sessions but does not connect as a publisher
	Alone              // the check has exclusive use of the room and may publish
	Live               // the suite publishes H264 and Opus; the check only plays
	Last               // the check overloads the server, so it runs by itself after all others
)

// Check is a requirement and the function that tests it.
type Check struct {
	ID      string // "WHIP-POST-01"
	Section string // "RFC 9725 4.2"
	Level   Level
	What    string // the requirement, in one sentence
	Stage   Stage
	// Patient marks a check that waits up to a minute for a server timeout. It runs
	// concurrently with the other checks.
	Patient bool
	Run     func(*T)
}

// protocol returns "WHIP" or "WHEP".
func (c *Check) protocol() string { return c.ID[:4] }

// Checks returns all checks in the order of their IDs.
func Checks() []Check {
	list := slices.Concat(whipChecks(), whepChecks(), redirectChecks())
	order := make(map[string]int, len(list))
	for i, id := range rowIDs() {
		order[id] = i
	}
	slices.SortStableFunc(list, func(a, b Check) int { return order[a.ID] - order[b.ID] })
	return list
}

func whipChecks() []Check {
	return slices.Concat(
		whipHTTPChecks(),
		whipAnswerChecks(),
		whipPostChecks(),
		whipOfferChecks(),
		whipSessionChecks(),
		whipPatchChecks(),
		whipTrickleChecks(),
		whipRestartChecks(),
		whipDeleteChecks(),
		whipCORSChecks(),
		whipLoadChecks(),
		whipProblemChecks(),
		whipAuthChecks(),
		whipLinkChecks(),
		whipTURNChecks(),
		whipSimulcastChecks(),
		whipConcurrentChecks(),
		whipMediaChecks(),
	)
}

func whepChecks() []Check {
	return slices.Concat(
		whepHTTPChecks(),
		whepPostChecks(),
		whepOfferChecks(),
		whepAnswerChecks(),
		whepCounterChecks(),
		whepCounterAnswerChecks(),
		whepLegacyChecks(),
		whepIdleChecks(),
		whepPatchChecks(),
		whepDeleteChecks(),
		whepLinkChecks(),
		whepEventChecks(),
		whepStreamChecks(),
		whepEventDataChecks(),
		whepLayerChecks(),
		whepMediaChecks(),
	)
}

// selected reports whether only contains id or a prefix of it, such as "WHIP-POST". An
// empty list selects every check.
func selected(id string, only []string) bool {
	return len(only) == 0 || slices.ContainsFunc(only, func(o string) bool {
		return id == o || strings.HasPrefix(id, strings.TrimSuffix(o, "-")+"-")
	})
}

// checkBuilder returns a constructor for the checks of one group.
func checkBuilder(group string) func(n int, section string, level Level, what string, run func(*T)) Check {
	return func(n int, section string, level Level, what string, run func(*T)) Check {
		return Check{ID: fmt.Sprintf("%s-%02d", group, n), Section: section, Level: level, What: what, Run: run}
	}
}
