package workers

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

const (
	// handoverTime is how long a job continues on a draining node, so that its owner can
	// start the next one first.
	handoverTime = 5 * time.Second
	// drainPoll is how often a job checks whether the node has begun to drain.
	drainPoll = 100 * time.Millisecond
	// requestTimeout limits the wait for the first message.
	requestTimeout = 5 * time.Second
	// lastWriteTimeout limits the writes that end a job.
	lastWriteTimeout = time.Second
)

var errOwnerDone = errors.New("the owner has ended the job")

// accepting reports whether this node takes jobs of other nodes.
func (p *Pool) accepting() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.closed && p.cfg.Node.Accepting()
}

// enter counts a job in p.serving, unless the node takes none.
func (p *Pool) enter() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || !p.cfg.Node.Accepting() {
		return false
	}
	p.serving.Add(1)
	return true
}

// serve runs a job for another node.
func (p *Pool) serve(w http.ResponseWriter, r *http.Request) {
	s := &stream{w: w, control: http.NewResponseController(w), body: r.Body, input: bufio.NewReader(r.Body)}
	if !p.enter() {
		p.stats.refuse(reasonOf(errDraining))
		_ = s.send(errorMessage(errDraining))
		return
	}
	defer p.serving.Done()
	if err := p.serveJob(r.Context(), link.From(r), r.Header, s); err != nil {
		_ = s.send(errorMessage(err)) // the owner may be gone
	}
}

func (p *Pool) serveJob(ctx context.Context, owner string, header http.Header, s *stream) error {
	_ = s.control.SetReadDeadline(time.Now().Add(requestTimeout)) // HTTP/2 has deadlines
	r, err := readRequest(s.input)
	if err != nil {
		p.stats.refuse(reasonOf(err))
		return err
	}
	_ = s.control.SetReadDeadline(time.Time{})
	p.prepare(ctx, r.spec)
	if !p.accepting() {
		return errDraining
	}
	job, err := p.startHere(ctx, owner, r, readClaimant(header, r.room))
	if err != nil {
		return err
	}
	account := p.cfg.Memory.OpenRoom(r.room, memory.Queues)
	defer account.Close()
	log := p.cfg.Log.With("owner", owner, "room", r.room, "publication", r.publication)
	log.Info("transcoding for another node", "codec", r.spec.Codec, "rungs", len(r.spec.Rungs))
	var copiers sync.WaitGroup
	if err = s.send(message{kind: msgAccepted}); err == nil {
		ended := make(chan error, 2)
		copiers.Go(func() { ended <- s.sendRungs(job) })
		copiers.Go(func() {
			if err := s.receiveSource(job, account); err != nil {
				ended <- err
			}
		})
		err = p.supervise(ctx, ended, func() { copiers.Go(func() { _ = s.send(message{kind: msgDraining}) }) })
	}
	_ = job.Close()
	_ = s.body.Close()
	_ = s.control.SetWriteDeadline(time.Now().Add(lastWriteTimeout))
	copiers.Wait()
	if ctx.Err() != nil || errors.Is(err, errOwnerDone) {
		log.Info("transcoding for another node ended")
		return nil // these are the normal ends of a job
	}
	log.Warn("transcoding for another node was cut short", "error", err)
	return err
}

// prepare runs the trial for a job, if that is due. It continues if the owner gives up, or
// a slow node would never finish its trial, and ends only if the node drains.
func (p *Pool) prepare(ctx context.Context, s encoder.Spec) {
	if p.cfg.Slots < 0 {
		return
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var checking sync.WaitGroup
	defer checking.Wait()
	defer cancel()
	ended := make(chan error, 1)
	checking.Go(func() {
		_, err := p.cfg.Encoder.Check(ctx, s)
		ended <- err
	})
	_ = p.supervise(ctx, ended, cancel) // startHere gets the stored result
}

// supervise waits for the end of a job. If the node drains, it calls notify, which must
// not block, and ends the job after handoverTime.
func (p *Pool) supervise(ctx context.Context, ended <-chan error, notify func()) error {
	poll := time.NewTicker(drainPoll)
	defer poll.Stop()
	var deadline <-chan time.Time
	for {
		select {
		case err := <-ended:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-deadline:
			return errDraining
		case <-poll.C:
			if !p.accepting() {
				poll.Stop()
				deadline = time.After(handoverTime)
				notify()
			}
		}
	}
}

// stream is the worker's end of a job.
type stream struct {
	body    io.Closer
	input   *bufio.Reader
	control *http.ResponseController

	mu  sync.Mutex // guards w and buf
	w   io.Writer
	buf []byte
}

func (s *stream) send(m message) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.buf = m.appendTo(s.buf)
	defer func() { s.buf = frameio.Reuse(s.buf) }()
	if _, err := s.w.Write(s.buf); err != nil {
		return err
	}
	return s.control.Flush()
}

func (s *stream) sendRungs(job encoder.Job) error {
	for {
		rung, p, err := job.Read()
		if err == nil {
			err = s.send(frameMessage(rung, p.Millis, p.Key, p.Data))
		}
		if err != nil {
			return err
		}
	}
}

// receiveSource passes the owner's frames to the job. It returns nil if ffmpeg has ended,
// because sendRungs then finds out why.
func (s *stream) receiveSource(job encoder.Job, account *memory.Account) error {
	for {
		m, err := readMessage(s.input)
		switch {
		case errors.Is(err, io.EOF):
			return errOwnerDone
		case err != nil:
			return err
		case !m.isFrame():
			return fmt.Errorf("%w: message type %d in place of a frame", encoder.ErrInvalid, m.kind)
		}
		account.SetRounded(2 * len(m.data)) // the job copies it
		if err := job.Write(m.millis, m.kind == msgKeyframe, m.data); errors.Is(err, encoder.ErrInvalid) {
			return err
		} else if err != nil {
			return nil //nolint:nilerr // see above
		}
	}
}
