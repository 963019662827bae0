package workers

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

// acceptTimeout allows for a worker's trial encode. A dead worker is noticed much sooner.
const acceptTimeout = 15 * time.Second

// remoteJob is a job on another node.
type remoteJob struct {
	node  string
	rungs int
	close func()

	input *io.PipeWriter
	buf   []byte // of Write

	output   *bufio.Reader
	draining chan struct{}
	notified bool  // draining is closed
	err      error // the final result of Read
}

// dial asks a node to run a job.
func dial(ctx context.Context, transport http.RoundTripper, node string, r request, who claimant) (_ *remoteJob, err error) {
	ctx, cancel := context.WithCancel(ctx)
	frames, input := io.Pipe()
	// The transport waits for a read of the body, which only closing the pipe interrupts.
	context.AfterFunc(ctx, func() { _ = frames.Close() })
	j := &remoteJob{node: node, rungs: len(r.spec.Rungs), close: cancel, input: input, draining: make(chan struct{})}
	timeout := time.AfterFunc(acceptTimeout, cancel)
	defer func() {
		if !timeout.Stop() {
			err = fmt.Errorf("no response within %v", acceptTimeout)
		}
		if err != nil {
			j.close()
		}
	}()
	body := struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(r.message().appendTo(nil)), frames), frames}
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+node+jobPath, body)
	if err != nil {
		return nil, err
	}
	who.addTo(post.Header)
	resp, err := transport.RoundTrip(post) //nolint:bodyclose // j.close does
	if err != nil {
		return nil, err
	}
	j.output = bufio.NewReader(resp.Body)
	j.close = func() {
		cancel()
		_ = resp.Body.Close()
	}
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound:
		return nil, errors.New("its release runs no transcoding jobs")
	default:
		text, _ := io.ReadAll(io.LimitReader(resp.Body, maxDetail)) // only for the error message
		return nil, fmt.Errorf("status %d: %s", resp.StatusCode, bytes.TrimSpace(text))
	}
	m, err := readMessage(j.output)
	if err == nil && m.kind != msgAccepted {
		err = m.asError()
	}
	return j, err
}

func (j *remoteJob) Write(ms int64, key bool, data []byte) error {
	j.buf = frameMessage(0, ms, key, data).appendTo(j.buf)
	defer func() { j.buf = frameio.Reuse(j.buf) }()
	if _, err := j.input.Write(j.buf); err != nil {
		return fmt.Errorf("send a frame to node %s: %w", j.node, err)
	}
	return nil
}

func (j *remoteJob) Read() (int, frameio.Packet, error) {
	for j.err == nil {
		m, err := readMessage(j.output)
		switch {
		case err != nil:
		case m.isFrame() && m.rung < j.rungs:
			return m.rung, frameio.Packet{Millis: m.millis, Key: m.kind == msgKeyframe, Data: m.data}, nil
		case m.kind == msgDraining && !j.notified:
			j.notified = true
			close(j.draining)
			continue
		default:
			err = m.asError()
		}
		j.err = fmt.Errorf("node %s: %w", j.node, err)
		j.close()
	}
	return 0, frameio.Packet{}, j.err
}

func (j *remoteJob) Node() string { return j.node }

func (j *remoteJob) Draining() <-chan struct{} { return j.draining }

func (j *remoteJob) Close() error {
	j.close()
	return nil
}
