// Package whep implements WHEP (draft-ietf-wish-whep), with which viewers play a room.
//
// An [Endpoint] handles the POST that opens a session, and the WHEP extensions for
// events and layer selection. Package session handles PATCH and DELETE on the session
// URL. A [Client] is the other side: it plays into a PeerConnection.
package whep

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/internal/base/reach"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/rtc/sse"
)

// Endpoint handles WHEP requests.
type Endpoint struct {
	Rooms    *sfu.Rooms
	Sessions *session.Table

	// CounterOffer makes the endpoint respond to an unacceptable offer with 406 and its
	// own offer (WHEP section 4.3.2), even if the viewer did not ask for that. Many
	// existing players treat a 406 as a refusal.
	CounterOffer bool
	// ServerOffer makes the endpoint respond to an empty POST with its own offer, as in
	// the first drafts of WHEP.
	ServerOffer bool
	// RoomLatency returns the latency for the viewers of a room that ask for none and have no
	// budget. A nil function or an invalid result means LatencyAuto.
	RoomLatency func(room string) Latency
	// IsEncrypted, if not nil, reports whether a room's media is encrypted end to end. Its viewers
	// get no redundant audio, because a page decrypts a packet before the browser unpacks it.
	// They never get the cause decode-failed, because they may only lack the key.
	IsEncrypted func(room string) bool
	// IsAnonymous, if not nil, reports whether a viewer was admitted only because its room is public.
	// See [sfu.SubscriptionConfig].OffAir for what it may play.
	IsAnonymous func(labels session.Labels) bool
	// AdmitRate, if not nil, is called before a viewer resumes audio or video, with its
	// [sfu.Rooms.ExpectedRate] without and with that media. PostLayer returns its error.
	AdmitRate func(labels session.Labels, from, to int64) error

	viewers       sse.ByID[*viewer]
	subscriptions sse.ByID[*sfu.Subscription] // by public ID
}

// request holds what a POST says about the session to open, apart from its offer.
type request struct {
	setup   session.ViewerSetup
	resume  sfu.Resume
	query   offerQuery
	latency Latency
}

// Post creates a viewer's session with the given labels. An empty publication means the
// room's program. Post responds with 201 or with the server's own offer (see
// CounterOffer and ServerOffer). Otherwise it writes nothing and returns an error from
// [session.ReadOffer], [session.Table.Admit], [session.ParseOffer],
// [sfu.Rooms.Subscribe], [session.Table.OpenViewer] or [session.Table.ProposeViewer].
func (e *Endpoint) Post(w http.ResponseWriter, r *http.Request, labels session.Labels) error {
	setup := session.ViewerSetup{
		ID:     e.Sessions.NewID(),
		Labels: labels,
		Remote: session.RemoteAddr(r),
		Near:   reach.Of(r).Near,
	}
	read := session.ReadOffer
	if e.ServerOffer {
		read = session.ReadNoOffer
	}
	body, err := read(w, r)
	if err != nil {
		return err
	}
	query, err := parseOfferQuery(r.URL.Query(), labels.Publication)
	if err != nil {
		return err
	}
	req := request{setup, query.resume(r.URL.Query()), query, e.latencyOf(labels.Room, query)}
	preferred := prefersCounterOffer(r.Header)
	s, countered, err := e.admitAndOpen(r.Context(), body, req, preferred || e.CounterOffer)
	if err != nil {
		return err
	}
	e.addLinks(w.Header(), s.ID())
	req.latency.setHeader(w.Header())
	if countered {
		if preferred {
			w.Header().Set("Preference-Applied", counterOffer)
		}
		err = e.Sessions.WriteCounterOffer(w, s)
	} else {
		err = e.Sessions.WriteCreated(w, s)
	}
	if err != nil {
		s.Close(diagnosis.CauseInternal) // the client never learns the session URL
	}
	return err
}

// admitAndOpen waits for an admission slot and opens a session. countered reports
// whether the session has a counter-offer. The slot is released before the response is
// written, so that a slow reader cannot block other clients.
func (e *Endpoint) admitAndOpen(
	ctx context.Context, body []byte, req request, mayCounter bool,
) (s *session.Session, countered bool, err error) {
	release, err := e.Sessions.Admit(ctx, session.RoleViewer)
	if err != nil {
		return nil, false, err
	}
	defer release()
	if len(body) == 0 && e.ServerOffer {
		s, err = e.propose(req)
		return s, false, err
	}
	s, err = e.answer(body, req)
	if mayCounter && isRecoverable(err) {
		s, err = e.propose(req)
		return s, true, err
	}
	return s, false, err
}

// answer opens a session for an offer.
func (e *Endpoint) answer(body []byte, req request) (*session.Session, error) {
	offer, err := negotiate.ParseOffer(body)
	if err != nil {
		return nil, err
	}
	if err := offer.CheckPlay(); err != nil {
		return nil, err
	}
	return e.open(req, offer.Played("video"), func(setup session.ViewerSetup) (*session.Session, error) {
		return e.Sessions.OpenViewer(offer, setup)
	})
}

// open subscribes to the room and calls newSession, tying the lifetime of the
// subscription to that of the session. video is the index of the video section, or -1.
func (e *Endpoint) open(
	req request, video int, newSession func(session.ViewerSetup) (*session.Session, error),
) (*session.Session, error) {
	var s *session.Session
	setup := req.setup
	opened := make(chan struct{}) // closed once s has its final value
	defer close(opened)
	v := newViewer(video)
	v.budget, v.speakers, v.latency = req.query.budget, req.query.speakers, req.query.latency
	end := func(cause diagnosis.Cause) {
		<-opened
		v.end()
		if s != nil {
			s.Close(cause)
		}
	}
	var offAir func()
	if e.IsAnonymous != nil && e.IsAnonymous(setup.Labels) {
		offAir = func() { end(diagnosis.CauseRevoked) }
	}
	sub, err := e.Rooms.Subscribe(setup.Labels.Room, setup.Labels.Publication, sfu.SubscriptionConfig{
		Session:       session.PublicID(setup.ID),
		Preview:       setup.Labels.Preview,
		Ended:         func() { end(diagnosis.CauseRoomEnded) },
		OffAir:        offAir,
		OnAir:         v.onLiveChanged,
		LayersChanged: v.emitLayers,
		Resume:        req.resume,
		Budget:        req.query.budgetOf(setup.Labels.Identity),
		Speakers:      req.query.speakers,
		Steering:      req.query.steering,
	})
	if errors.Is(err, sfu.ErrBudgetFull) {
		return nil, refuse("too-many-sessions", "The limit for one budget is %d sessions. Close one of them.", sfu.MaxBudgetSessions)
	}
	if err != nil {
		return nil, err
	}
	v.sub, v.labels = sub, setup.Labels
	e.viewers.Add(setup.ID, v)
	e.subscriptions.Add(session.PublicID(setup.ID), sub)
	cleanup := func() {
		e.viewers.Remove(setup.ID)
		e.subscriptions.Remove(session.PublicID(setup.ID))
		v.end()
		sub.Close()
	}
	setup.Prefer = sub.Codecs()
	isEncrypted := func() bool { return e.IsEncrypted != nil && e.IsEncrypted(setup.Labels.Room) }
	player := playerWatch{isEncrypted: isEncrypted}
	setup.Connected = func(media *egress.Viewer, sections []negotiate.ViewerSection) {
		v.connected(media)
		player.connected(media, sections)
		v.retimesStart.Store(req.latency.retimesStart(req.query, sections))
		// A resumed session keeps the publisher's timestamps, by which the player finds the frame
		// that its old session shows.
		req.latency.apply(media.Stream("video"), req.query, v.retimesStart.Load() && !req.query.resumed)
		audio := sink("audio", media, sections)
		if audio != nil && isEncrypted() {
			withoutRED(audio)
		}
		sub.Start(audio, sink("video", media, sections))
	}
	setup.Diagnose = func(now time.Time) diagnosis.Cause { return player.diagnose(sub, now) }
	setup.Closed = func(diagnosis.Cause) { cleanup() }
	if s, err = newSession(setup); err != nil {
		s = nil
		cleanup()
		return nil, err
	}
	return s, nil
}
