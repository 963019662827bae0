// Package whip implements WHIP (RFC 9725), with which publishers send media to a room.
//
// An [Endpoint] handles the POST that opens a session. Package session handles PATCH
// and DELETE on the session URL. A [Client] is the other side: it publishes from a
// PeerConnection.
package whip

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/reach"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/rtc/sse"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// mainPublication is the default publication name.
const mainPublication = "main"

// Endpoint handles WHIP requests.
type Endpoint struct {
	Rooms    *sfu.Rooms
	Sessions *session.Table

	publishers sse.ByID[*publisher]
}

// Post creates a publisher's session with the given labels. An empty publication means
// "main". Post responds with 201, or writes nothing and returns an error from
// [session.ReadOffer], [session.Table.Admit], [session.ParseOffer], [sfu.Rooms.Publish]
// or [session.Table.OpenPublisher].
func (e *Endpoint) Post(w http.ResponseWriter, r *http.Request, labels session.Labels) error {
	if labels.Publication == "" {
		labels.Publication = mainPublication
	}
	body, err := session.ReadOffer(w, r)
	if err != nil {
		return err
	}
	s, err := e.admitAndOpen(r.Context(), session.PublisherSetup{
		ID:      e.Sessions.NewID(),
		Labels:  labels,
		Request: session.Request{Offer: body, Agent: r.UserAgent()},
		Remote:  session.RemoteAddr(r),
		Near:    reach.Of(r).Near,
	})
	if err != nil {
		return err
	}
	sse.AddLink(w.Header(), e.Sessions.EventsURL(s.ID()), session.RelPublisherEvents, advertisedEvents)
	if err := e.Sessions.WriteCreated(w, s); err != nil {
		s.Close(diagnosis.CauseInternal) // the client never learns the session URL
		return err
	}
	return nil
}

// admitAndOpen waits for an admission slot and opens a session for an offer. It
// releases the slot before the response is written, so that a slow reader cannot block
// other clients.
func (e *Endpoint) admitAndOpen(ctx context.Context, setup session.PublisherSetup) (*session.Session, error) {
	release, err := e.Sessions.Admit(ctx, session.RolePublisher)
	if err != nil {
		return nil, err
	}
	defer release()
	offer, err := negotiate.ParseOffer(setup.Request.Offer)
	if err != nil {
		return nil, err
	}
	if err := e.Sessions.CheckPublish(offer); err != nil {
		return nil, err
	}
	return e.open(offer, setup, e.Sessions.OpenPublisher)
}

// Resume continues a publisher's session of an earlier process. The caller has admitted it again.
func (e *Endpoint) Resume(r session.Resumption) (*session.Session, error) {
	offer, err := negotiate.ParseOffer(r.Request.Offer)
	if err != nil {
		return nil, err
	}
	setup := session.PublisherSetup{ID: r.ID, Labels: r.Labels, Request: r.Request, Remote: r.Remote, Near: r.Near}
	s, err := e.open(offer, setup, func(o *negotiate.Offer, setup session.PublisherSetup) (*session.Session, error) {
		return e.Sessions.ResumePublisher(o, setup, r)
	})
	if err != nil {
		return nil, err
	}
	if p, err := e.publishers.Find(r.ID); err == nil {
		p.isResumed.Store(true)
	}
	s.Continue()
	return s, nil
}

// expectedCodec returns the MIME type that the answer selects for a kind of media, which is the
// first one offered, or "" if no such track is expected. All tracks belong to one MediaStream
// (RFC 9725 section 4.4.2), so a section outside of it only reserves a place for a track.
func expectedCodec(offer *negotiate.Offer, kind string) string {
	inStream := func(s negotiate.Section) bool { return len(s.StreamIDs) > 0 }
	for _, s := range offer.Sections {
		if s.Kind == kind && len(s.Codecs) > 0 && (inStream(s) || !slices.ContainsFunc(offer.Sections, inStream)) {
			return s.Codecs[0].MimeType
		}
	}
	return ""
}

// opener is session.Table.OpenPublisher, or a function like it.
type opener func(*negotiate.Offer, session.PublisherSetup) (*session.Session, error)

// open claims the publication and opens a session whose lifetime is tied to the
// claim's.
func (e *Endpoint) open(offer *negotiate.Offer, setup session.PublisherSetup, openSession opener) (*session.Session, error) {
	requestsAudio := retransmitsAudio(setup.Request.Agent)
	var s *session.Session
	opened := make(chan struct{}) // closed once s has its final value
	defer close(opened)
	end := func(c diagnosis.Cause) {
		<-opened
		if s != nil {
			s.Close(c)
		}
	}
	claim, err := e.Rooms.Publish(setup.Labels.Room, setup.Labels.Publication, sfu.ClaimConfig{
		Session:    session.PublicID(setup.ID),
		Identity:   setup.Labels.Identity,
		Name:       setup.Labels.Name,
		Video:      expectedCodec(offer, "video") != "",
		AudioCodec: expectedCodec(offer, "audio"),
		VideoCodec: expectedCodec(offer, "video"),
		Memory:     memory.AccountOf(setup.Labels.Value),
		Ended: func(reason sfu.EndReason) {
			switch reason {
			case sfu.EndReplaced:
				end(diagnosis.CauseReplaced)
			case sfu.EndRoomEnded:
				end(diagnosis.CauseRoomEnded)
			}
		},
	})
	if err != nil {
		return nil, err
	}
	setup.Connected = func() error {
		err := claim.Start()
		switch {
		case errors.Is(err, sfu.ErrPublicationBusy):
			end(diagnosis.CauseBusy)
		case errors.Is(err, sfu.ErrClosed):
			return nil // Ended closes the session with the cause
		}
		return err
	}
	setup.Diagnose = func(now time.Time) diagnosis.Cause { return diagnosis.Cause(claim.Diagnose(now)) }
	setup.Track = func(in *transport.IncomingTrack) {
		track, err := claim.AddTrack(sfu.TrackConfig{
			Kind:       in.Kind,
			Codec:      trackCodec(in, requestsAudio),
			SSRC:       in.SSRC,
			RID:        in.RID,
			Extensions: in.Extensions,
			RED:        sfu.RED{PayloadType: in.REDPayloadType, Opus: in.PayloadType},
		}, in)
		switch {
		case errors.Is(err, sfu.ErrTooMany):
			end(diagnosis.CauseTooMany)
			return
		case errors.Is(err, sfu.ErrClosed):
			return // Ended closes the session with the cause
		case err != nil:
			end(diagnosis.CauseInternal) // the track would never be read
			return
		}
		in.OnSenderReport, in.OnPacket = track.SenderReport, track.TryReceive
		in.ReadCache = track.NewCacheReader(in.PayloadType).Read
	}
	p := &publisher{claim: claim}
	p.events.Types, p.events.Gauge = advertisedEvents, &sse.Gauge{Type: eventDemand, Look: p.demand}
	e.publishers.Add(setup.ID, p)
	cleanup := func() {
		e.publishers.Remove(setup.ID)
		p.events.End()
		claim.Close()
	}
	setup.Closed = func(diagnosis.Cause) { cleanup() }
	if s, err = openSession(offer, setup); err != nil {
		s = nil
		cleanup()
		return nil, err
	}
	return s, nil
}
