package whep

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/name"
	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// BudgetParameter is the query parameter of a POST with which a client groups its sessions
// into one bandwidth budget. Its value is a secret of that client.
const BudgetParameter = "budget"

// The query parameter of a POST that opens a speaker session, and its value.
const (
	FollowParameter = "follow"
	FollowSpeakers  = "speakers"
)

const (
	problemQuery = "query-malformed"
	// maxExcept limits the publications that a speaker session leaves out.
	maxExcept = 8
)

var budgetKey = regexp.MustCompile(`^[A-Za-z0-9_-]{16,64}$`)

// offerQuery holds the query parameters of a POST, apart from the value of ResumeParameter.
type offerQuery struct {
	budget   string
	speakers bool
	steering sfu.Steering
	hint     sfu.Selection
	latency  Latency // "" leaves it to the room
	resumed  bool    // the session replaces another
}

// parseOfferQuery parses the query of an offer for a publication, or for the program if
// that is "". It ignores unknown parameters. Outside a budget it also ignores invalid
// values, because clients may use these common names for their own purposes.
func parseOfferQuery(values url.Values, publication string) (q offerQuery, err error) {
	number := func(key string, highest int) int {
		n, parseErr := strconv.Atoi(values.Get(key))
		if values.Has(key) && (parseErr != nil || n < 0 || n > highest) {
			err = refuse(problemQuery, "%s must be a whole number from 0 to %d.", key, highest)
			return 0
		}
		return n
	}
	isFalse := func(key string) bool {
		value := values.Get(key)
		if values.Has(key) && value != "true" && value != "false" {
			err = refuse(problemQuery, "%s must be true or false.", key)
		}
		return value == "false"
	}
	q = offerQuery{
		budget: values.Get(BudgetParameter), speakers: values.Get(FollowParameter) == FollowSpeakers, resumed: values.Has(ResumeParameter),
		steering: sfu.Steering{NoAudio: isFalse("audio"), NoVideo: isFalse("video"), Priority: number("priority", adapt.MaxPriority)},
		hint:     sfu.Selection{MaxWidth: number("maxWidth", 1<<16-1), MaxHeight: number("maxHeight", 1<<16-1)},
	}
	if l := Latency(values.Get(latencyParameter)); l.Valid() { // other values have always been accepted, in a budget too
		q.latency = l
	}
	if list := values.Get("except"); list != "" {
		q.steering.Except = strings.SplitN(list, ",", maxExcept+1)
	}
	switch {
	case !values.Has(BudgetParameter) && !q.speakers:
		q.steering.Except, err = nil, nil
	case err != nil:
	case values.Has(BudgetParameter) && !budgetKey.MatchString(q.budget):
		err = refuse(problemQuery, "budget must be a random secret of 16 to 64 characters of A-Z a-z 0-9 _ -, such as a UUID.")
	case !q.speakers && values.Has(FollowParameter):
		err = refuse(problemQuery, "The only value of follow is speakers.")
	case q.speakers && (q.budget == "" || publication != ""):
		err = refuse(problemQuery, "follow=speakers needs a budget, and a URL without a publication.")
	default:
		err = checkExcept(problemQuery, q.steering.Except, q.speakers)
	}
	return q, err
}

// checkExcept validates the publications that a session leaves out.
func checkExcept(problem string, names []string, speakers bool) error {
	switch {
	case len(names) > 0 && !speakers:
		return refuse(problem, "except applies only to a session with follow=speakers.")
	case len(names) > maxExcept || slices.ContainsFunc(names, func(n string) bool { return !name.Valid(n) }):
		return refuse(problem, "except must list at most %d names of publications.", maxExcept)
	}
	return nil
}

// budgetOf returns the sfu.SubscriptionConfig.Budget of a user's session. With it, a key that
// has leaked is of no use to another identity.
func (q offerQuery) budgetOf(identity string) string {
	if q.budget == "" {
		return ""
	}
	return q.budget + " " + identity
}

// Target returns the publication that the viewer id plays now, which is "" for the program and
// for a speaker session, and the query parameters that steer a new session alike. ok is false
// if there is no such viewer.
func (e *Endpoint) Target(id string) (publication string, query url.Values, ok bool) {
	v, err := e.viewers.Find(id)
	if err != nil {
		return "", nil, false
	}
	s := v.sub.Steering()
	query = url.Values{}
	set := func(applies bool, key, value string) {
		if applies {
			query.Set(key, value)
		}
	}
	set(v.budget != "", BudgetParameter, v.budget)
	set(v.speakers, FollowParameter, FollowSpeakers)
	set(v.latency != "", latencyParameter, string(v.latency))
	set(len(s.Except) > 0, "except", strings.Join(s.Except, ","))
	set(s.Priority > 0, "priority", strconv.Itoa(s.Priority))
	set(s.NoAudio, "audio", "false")
	set(s.NoVideo, "video", "false")
	return s.Publication, query, true
}

// resume returns the state that the session starts with. A resumed selection overrides the hint.
func (q offerQuery) resume(values url.Values) sfu.Resume {
	r := parseResume(values.Get(ResumeParameter))
	r.Selection = cmp.Or(r.Selection, q.hint)
	return r
}
