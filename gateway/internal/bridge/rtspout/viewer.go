package rtspout

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const reportInterval = time.Second

// viewer is a client's session and subscription.
type viewer struct {
	lacksAudio atomic.Bool
	hasVideo   atomic.Bool
	session    *session.Session
	rooms      *sfu.Rooms
	sub        *sfu.Subscription
	streams    []*stream     // video first; set by awaitTracks
	queued     chan struct{} // signals that a stream has packets
	sent       atomic.Uint64 // bytes

	publisher string // the session whose tracks the streams are for
}

// admit opens a session on this node, whose end closes conn.
func (s *Server) admit(ctx context.Context, r bridge.Request, conn io.Closer) (v *viewer, err error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	client, err := s.Stages.Authorize(ctx, r, auth.Subscribe)
	if err != nil {
		return nil, err
	}
	if !s.isOn(r.Room) { // it may just have been turned on through another node
		if err := s.Stages.Node.CatchUp(ctx); err != nil || !s.isOn(r.Room) {
			return nil, cmp.Or[error](err, problem.New("rtsp-off"))
		}
	}
	offer := placement.Offer{Room: r.Room, Publication: r.Publication, Viewer: true}
	err = s.Stages.Place(ctx, offer, func(ctx context.Context, node string) error {
		if node == s.Stages.Node.ID {
			return nil
		}
		return s.Stages.Placer.ServeHere(ctx, offer)
	})
	if err != nil {
		return nil, err
	}
	err = s.Stages.Open(ctx, client, func(labels session.Labels) (err error) {
		v, err = s.open(r, labels, conn)
		return err
	})
	if errors.Is(err, sfu.ErrRoomNotFound) {
		err = sfu.ErrNotLive
	}
	if err == nil && !s.isOn(r.Room) { // Apply may have missed the session
		v.session.Close(diagnosis.CauseRoomEnded)
	}
	return v, err
}

func (s *Server) open(r bridge.Request, labels session.Labels, conn io.Closer) (_ *viewer, err error) {
	v, id := &viewer{rooms: s.Rooms, queued: make(chan struct{}, 1)}, s.Sessions.NewID()
	opened := make(chan struct{}) // closed once v.session has its final value
	defer close(opened)
	end := func(cause diagnosis.Cause) {
		<-opened
		if v.session != nil {
			v.session.Close(cause)
		}
	}
	cfg := sfu.SubscriptionConfig{Session: session.PublicID(id), Ended: func() { end(diagnosis.CauseRoomEnded) }}
	if access.AdmissionOf(labels).IsPublic() {
		cfg.OffAir = func() { end(diagnosis.CauseRevoked) }
	}
	v.sub, err = s.Rooms.Subscribe(labels.Room, labels.Publication, cfg)
	if err != nil {
		return nil, err
	}
	v.session, err = s.Sessions.OpenExternal(session.ExternalSetup{
		ID: id, Role: session.RoleViewer, Labels: labels, Remote: r.Remote, Transport: mux.TransportTCP,
		Bytes: v.sent.Load, Diagnose: v.diagnose,
		Closed: func(diagnosis.Cause) {
			v.sub.Close()
			_ = conn.Close()
		},
	})
	if err != nil {
		v.sub.Close()
		return nil, err
	}
	return v, nil
}

func (v *viewer) diagnose(now time.Time) diagnosis.Cause {
	cause := diagnosis.Cause(v.sub.Diagnose(now))
	if cause == diagnosis.CauseBFrames && v.hasVideo.Load() { // only browsers cannot play them
		cause = ""
	}
	if cause == "" && v.lacksAudio.Load() {
		return diagnosis.CauseNoAudio
	}
	return cause
}

// start begins to queue the streams that were set up.
func (v *viewer) start() {
	outputs := map[string]sfu.Output{}
	for _, s := range v.streams {
		if s.channels != nil {
			s.queue.account = memory.AccountOf(v.session.Info().Labels.Value).Part(memory.Queues) // it closes with the session
			outputs[s.kind] = s
		}
	}
	v.sub.StartOutputs(outputs["audio"], outputs["video"], func(mimeType string) bool {
		return slices.ContainsFunc(v.streams, func(s *stream) bool { return s.carries(mimeType) })
	})
}

// send writes the queued packets until the session ends.
func (v *viewer) send(write func([]byte) error) {
	ticker := time.NewTicker(reportInterval)
	defer ticker.Stop()
	for batch := []byte(nil); ; batch = batch[:0] {
		select {
		case <-v.session.Done():
			return
		case <-v.queued:
		case now := <-ticker.C:
			v.hasVideo.Store(v.streams[0].kind == "video" && v.streams[0].hasBegun())
			v.lacksAudio.Store(v.lacks("audio"))                                   // not every client would return for it
			if v.diagnose(now) == diagnosis.CauseCodecRefused || v.missesVideo() { // the client needs a new SDP
				v.session.Close(diagnosis.CauseCodecRefused)
			}
		}
		now := time.Now()
		for _, s := range v.streams {
			batch = s.appendBatch(batch, now)
		}
		if len(batch) == 0 {
			continue
		}
		if err := write(batch); err != nil {
			v.session.Close(causeOfWrite(err))
			return
		}
		v.sent.Add(uint64(len(batch)))
	}
}
