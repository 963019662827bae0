package health

import (
	"cmp"
	"maps"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// sessions sums up the sessions of a room. It is a wire format.
type sessions struct {
	Viewers     int
	Struggling  int                  // the viewers whose own link has a problem
	NotDecoding int                  // the viewers that receive the video and cannot decode it
	Publishers  map[string]publisher // by session ID
}

type publisher struct {
	Protocol string
	Cause    diagnosis.Cause
}

func (s *sessions) apply(e session.Event) {
	if e.Role == session.RolePublisher {
		s.Publishers[e.Session] = publisher{cmp.Or(e.Labels.Protocol, "webrtc"), e.Cause}
		if e.Type == session.Left {
			delete(s.Publishers, e.Session)
		}
		return
	}
	if e.Labels.Preview {
		return
	}
	if isLinkProblem(e.CauseBefore) {
		s.Struggling--
	}
	if isDecodingProblem(e.CauseBefore) {
		s.NotDecoding--
	}
	switch {
	case e.Type == session.Joined:
		s.Viewers++
	case e.Type == session.Left:
		s.Viewers--
	case isLinkProblem(e.Cause):
		s.Struggling++
	case isDecodingProblem(e.Cause):
		s.NotDecoding++
	}
}

// isLinkProblem reports whether a viewer's cause comes from its own connection. A lost path usually
// means that the viewer has left.
func isLinkProblem(c diagnosis.Cause) bool {
	return c == diagnosis.CausePoorLink || c == diagnosis.CausePathMTU || c == diagnosis.CauseMediaBlocked || c == diagnosis.CauseTCPStalled
}

func isDecodingProblem(c diagnosis.Cause) bool {
	return c == diagnosis.CauseDecodeFailed || c == diagnosis.CauseProfile
}

// total sums up a room on all nodes.
type total struct {
	sessions

	overloaded, overload string // the first such node by name, and its sentence
	awaitsEncoder        bool   // see history.awaitsEncoder
}

func (t *total) add(f findings, room string) {
	if f.Overload != "" && (t.overloaded == "" || f.Node < t.overloaded) {
		t.overloaded, t.overload = f.Node, f.Overload
	}
	if s := f.Rooms[room]; s != nil {
		t.Viewers, t.Struggling = t.Viewers+s.Viewers, t.Struggling+s.Struggling
		t.NotDecoding += s.NotDecoding
		maps.Copy(t.Publishers, s.Publishers)
	}
}
