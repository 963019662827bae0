package session

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/pion/webrtc/v4"
)

const (
	maxEventSize = 64 << 10 // bytes of an event that are read
	streamRetry  = time.Second
	// streamRetryMissing is between two attempts when the server says that there are none: a
	// node says so, too, that is cut off from the one that has the session.
	streamRetryMissing = 5 * time.Second
)

// move is what a server says when a session has to go elsewhere.
type move struct {
	URL string `json:"url"`
	offsets
}

// offsets are what the timestamps of a session are ahead of the publisher's; where
// the server does not say, they are the same.
type offsets struct {
	Video uint32 `json:"rtp_offset"`
	Audio uint32 `json:"audio_rtp_offset"`
}

func (o offsets) of(kind webrtc.RTPCodecType) uint32 {
	if kind == webrtc.RTPCodecTypeAudio {
		return o.Audio
	}
	return o.Video
}

// watchMoves calls told for each move that the server tells of, until ctx ends. What
// breaks off is read on; broken is called then: the server may be gone.
func (s *ClientSession) watchMoves(ctx context.Context, onMove func(move), onBreak func()) {
	last := ""
	for s.events != nil && ctx.Err() == nil {
		wait := streamRetry
		if s.readEvents(ctx, &last, onMove) != nil {
			wait = streamRetryMissing
		}
		onBreak()
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		}
	}
}

var errNoEvents = errors.New("session: the server has no events for the session")

// readEvents reads the event stream until it ends or breaks off. errNoEvents when
// there is none.
func (s *ClientSession) readEvents(ctx context.Context, last *string, onMove func(move)) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.events.String(), nil)
	if err != nil {
		return errNoEvents
	}
	request.Header.Set("Accept", "text/event-stream")
	if *last != "" {
		request.Header.Set("Last-Event-ID", *last)
	}
	resp, err := s.client.http().Do(request)
	if err != nil {
		return nil // as if it had broken off: it is read again
	}
	defer func() { _ = resp.Body.Close() }() // it was read to its end, or is given up
	if resp.StatusCode/100 == 4 {
		return errNoEvents
	}
	if resp.StatusCode == http.StatusOK {
		parseEvents(resp.Body, last, onMove)
	}
	return nil
}

// parseEvents reads server-sent events (HTML section 9.2.6), of which one matters.
func parseEvents(r io.Reader, last *string, onMove func(move)) {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxEventSize)
	kind, data := "", ""
	for lines.Scan() {
		field, value, _ := strings.Cut(lines.Text(), ":")
		value = strings.TrimPrefix(value, " ")
		switch field {
		case "id":
			*last = value
		case "event":
			kind = value
		case "data":
			data = value
		case "":
			if lines.Text() != "" {
				continue // a comment
			}
			var m move
			if kind == "reconnect" && json.Unmarshal([]byte(data), &m) == nil {
				onMove(m)
			}
			kind, data = "", ""
		}
	}
}

// resolve is the endpoint that a move leads to. A server that was asked over TLS may
// not lead away from it.
func (m move) resolve(from string) (string, error) {
	if m.URL == "" {
		return from, nil
	}
	at, err := url.Parse(from)
	if err != nil {
		return "", fmt.Errorf("session: %w", err)
	}
	to, err := at.Parse(m.URL)
	switch {
	case err != nil:
		return "", fmt.Errorf("session: read where to go: %w", err)
	case to.Host == "" || to.Scheme != "https" && (to.Scheme != "http" || at.Scheme == "https"):
		return "", fmt.Errorf("session: the server leads to %.40q", to.Scheme)
	}
	return to.String(), nil
}
