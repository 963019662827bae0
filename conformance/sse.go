package conformance

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// sseEvent is an event or a comment of a text/event-stream.
type sseEvent struct {
	Comment   bool
	Type      string // empty if there was no event field
	ID        string // not inherited from earlier events
	Data      string // lines joined by line feeds
	DataLines int
	Retry     string
	Other     []string // names of fields that the HTML standard does not define
}

// sseReader reads a text/event-stream line by line (HTML standard, section 9.2).
type sseReader struct {
	lines     *bufio.Reader
	next      sseEvent
	hasFields bool // whether next has any field yet
}

func newSSEReader(r io.Reader) *sseReader { return &sseReader{lines: bufio.NewReader(r)} }

// read returns the next comment or complete event. It discards an incomplete event at
// the end of the stream.
func (r *sseReader) read() (sseEvent, error) {
	for {
		line, err := r.lines.ReadString('\n')
		if err != nil {
			return sseEvent{}, err
		}
		line = strings.TrimRight(line, "\r\n")
		switch {
		case line == "" && r.hasFields:
			e := r.next
			r.next, r.hasFields = sseEvent{}, false
			return e, nil
		case line == "":
		case line[0] == ':':
			return sseEvent{Comment: true, Data: strings.TrimPrefix(line[1:], " ")}, nil
		default:
			r.field(line)
		}
	}
}

func (r *sseReader) field(line string) {
	name, value, _ := strings.Cut(line, ":")
	value = strings.TrimPrefix(value, " ")
	r.hasFields = true
	e := &r.next
	switch name {
	case "event":
		e.Type = value
	case "id":
		e.ID = value
	case "retry":
		e.Retry = value
	case "data":
		e.DataLines++
		if e.DataLines > 1 {
			e.Data += "\n"
		}
		e.Data += value
	default:
		e.Other = append(e.Other, name)
	}
}

// eventStream is an open server-sent event stream.
type eventStream struct {
	Header http.Header

	events chan sseEvent // closed when the stream has ended
	cancel context.CancelFunc
	done   sync.WaitGroup
}

// maxStreamed limits the bytes read from one stream.
const maxStreamed = 4 << 20

// openStream opens an event stream and reads it until the check ends. For a status
// other than 200 it returns only the response.
func (t *T) openStream(at string, change ...func(*Request)) (*eventStream, *Response) {
	r := Request{Method: http.MethodGet, URL: at}.With("Accept", "text/event-stream")
	for _, c := range change {
		c(&r)
	}
	ctx, cancel := context.WithCancel(t.ctx)
	headerTimer := time.AfterFunc(10*time.Second, cancel)
	resp, err := stream(ctx, t.client, r, t.Token())
	if err != nil || !headerTimer.Stop() {
		cancel()
		t.Fatalf("GET of the event stream: expected a response within 10 s, got %v", err)
	}
	head := &Response{Request: r, Status: resp.StatusCode, Header: resp.Header, Proto: resp.Proto}
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponse)) // a partial body is enough for the message
		_ = resp.Body.Close()
		cancel()
		head.Body = string(bytes.TrimSpace(text))
		return nil, head
	}
	s := &eventStream{Header: resp.Header, events: make(chan sseEvent, 256), cancel: cancel}
	s.done.Go(func() {
		defer close(s.events)
		defer resp.Body.Close()
		reader := newSSEReader(io.LimitReader(resp.Body, maxStreamed))
		for {
			e, err := reader.read()
			if err != nil {
				return
			}
			select {
			case s.events <- e:
			case <-ctx.Done():
				return
			}
		}
	})
	t.Cleanup(s.Close)
	return s, head
}

// stream is like send but leaves the response body for the caller to read.
func stream(ctx context.Context, client *http.Client, r Request, token string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, r.Method, r.URL, nil)
	if err != nil {
		return nil, fmt.Errorf("conformance: create request: %w", err)
	}
	req.Header = r.Header.Clone()
	if token != "" && !r.Anonymous {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	return client.Do(req)
}

// Close ends the stream. It may be called more than once.
func (s *eventStream) Close() {
	s.cancel()
	s.done.Wait()
}

// next waits for an event of one of the types, or of any type if none is given. It
// returns false after d or when the stream ends.
func (s *eventStream) next(d time.Duration, types ...string) (e sseEvent, ok bool) {
	ok = s.until(d, func(got sseEvent) bool {
		e = got
		return got.is(types)
	})
	return e, ok
}

func (e *sseEvent) is(types []string) bool {
	return !e.Comment && e.DataLines > 0 && (len(types) == 0 || slices.Contains(types, e.Type))
}

// until reports whether an event or comment that satisfies ok arrives within d.
func (s *eventStream) until(d time.Duration, ok func(sseEvent) bool) bool {
	limit := time.NewTimer(d)
	defer limit.Stop()
	for {
		select {
		case e, open := <-s.events:
			if !open {
				return false
			}
			if ok(e) {
				return true
			}
		case <-limit.C:
			return false
		}
	}
}

// ended reports whether the stream ends within d.
func (s *eventStream) ended(d time.Duration) bool {
	limit := time.NewTimer(d)
	defer limit.Stop()
	for {
		select {
		case _, open := <-s.events:
			if !open {
				return true
			}
		case <-limit.C:
			return false
		}
	}
}
