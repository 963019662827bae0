package ingest

import (
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// entryTimeout is how long an entry node may send nothing. It reports a silent encoder before that.
const entryTimeout = bridge.SilenceTimeout + 2*time.Second

// receive publishes a stream that another node forwards.
func (s *Service) receive(w http.ResponseWriter, r *http.Request) {
	ctx, control, messages, notices := r.Context(), http.NewResponseController(w), gob.NewDecoder(r.Body), gob.NewEncoder(w)
	notify := func(n notice) { // a failure also ends the request's body
		// An HTTP/2 stream is reset at its write deadline, even while it is idle.
		_ = errors.Join(control.SetWriteDeadline(time.Now().Add(noderpc.CallTimeout)), notices.Encode(n), control.Flush(), control.SetWriteDeadline(time.Time{}))
	}
	var h hello
	_ = control.SetReadDeadline(time.Now().Add(noderpc.CallTimeout)) // HTTP/2 has deadlines
	if messages.Decode(&h) != nil || !s.enter(nil) {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	defer s.serving.Done()
	_ = control.SetReadDeadline(time.Time{})
	p, err := s.admitForwarded(ctx, h)
	if errors.Is(err, noderpc.ErrNotOwner) || errors.Is(err, noderpc.ErrUnreachable) {
		w.WriteHeader(http.StatusMisdirectedRequest)
		return
	} else if err != nil {
		t, detail := s.cfg.Stages.ProblemOf(err)
		notify(notice{Problem: t.Name, Detail: detail})
		return
	}
	moves := make(chan url.Values, 1)
	s.locked(func() { s.received[p.id] = moves })
	defer s.locked(func() { delete(s.received, p.id) })
	notify(notice{})
	var reading sync.WaitGroup
	reading.Go(func() { p.finish(readFrames(ctx, messages, p)) })
	for {
		select {
		case query := <-moves:
			notify(notice{Query: query})
		case <-p.ended():
			cause := p.session.Info().Cause
			notify(notice{End: cause})
			_ = r.Body.Close()
			reading.Wait()
			p.close(cause)
			return
		}
	}
}

// admitForwarded checks the key again, because the session's lease needs its principal.
func (s *Service) admitForwarded(ctx context.Context, h hello) (*publisher, error) {
	stages := s.cfg.Stages
	client, err := stages.Authorize(ctx, h.Request, auth.Publish)
	if err != nil {
		return nil, err
	}
	node, err := stages.Placer.Place(ctx, placement.Offer{Room: client.Room, Publication: client.Publication, Hops: 1})
	if err != nil || node != stages.Node.ID {
		return nil, cmp.Or(err, noderpc.ErrNotOwner)
	}
	return s.admit(ctx, client, h)
}

// readFrames passes the entry node's frames to p, and returns why they ended.
func readFrames(ctx context.Context, messages *gob.Decoder, p *publisher) diagnosis.Cause {
	silence := time.AfterFunc(entryTimeout, func() { p.session.Close(diagnosis.CauseNodeLost) })
	defer silence.Stop()
	buffer := memory.AccountOf(p.media.labels.Value).Part(memory.Frames) // the decoder keeps its last message
	for last := (formats{}); ; silence.Reset(entryTimeout) {
		var m frameMessage
		if messages.Decode(&m) != nil {
			return diagnosis.CauseNodeLost
		}
		buffer.Set(int64(m.size()))
		f := last.unpack(m)
		if m.End != "" || f.Format == nil {
			return cmp.Or(m.End, diagnosis.CauseInternal)
		}
		p.write(ctx, f)
	}
}
