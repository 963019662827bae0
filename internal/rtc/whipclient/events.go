package whipclient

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

	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	maxEventSize = 64 << 10 // bytes in one line of the event stream
	streamRetry  = time.Second
	// streamRetryMissing is the delay before retrying after the server has refused the
	// event stream. A node also refuses it while it is cut off from the session's node.
	streamRetryMissing = 5 * time.Second
)

// move is the data of a reconnect event, which tells the client to open a new session.
type move struct {
	URL string `json:"url"`
	offsets
}

// offsets holds how far a session's RTP timestamps are ahead of the publisher's. They
// are zero if the server does not report them.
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

// watchMoves calls onMove for each reconnect event until ctx is done. Whenever the
// stream ends, it calls onBreak, since the server may be gone, and then reopens the
// stream.
func (s *ClientSession) watchMoves(ctx context.Context, onMove func(move), onBreak func()) {
	last := ""
	for s.events != nil && ctx.Err() == nil {
		wait := streamRetry
		if s.readEvents(ctx, &last, onMove) != nil {
			wait = streamRetryMissing
		}
		onBreak()
		_ = retry.Sleep(ctx, wait) // the loop checks ctx
	}
}

var errNoEvents = errors.New("session: the server has no events for the session")

// readEvents reads the event stream until it ends or fails. It returns errNoEvents if
// the server has no stream for the session.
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
		return nil // retried like an interrupted stream
	}
	defer func() { _ = resp.Body.Close() }() // the stream is finished or abandoned
	if resp.StatusCode/100 == 4 {
		return errNoEvents
	}
	if resp.StatusCode == http.StatusOK {
		parseEvents(resp.Body, last, onMove)
	}
	return nil
}

// parseEvents parses server-sent events (HTML section 9.2.6). It stores the last event
// ID in last and calls onMove for each reconnect event.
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

// resolve returns the endpoint to move to, resolved against the current endpoint from.
// It refuses a downgrade from HTTPS to HTTP.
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
		return "", fmt.Errorf("session: parse reconnect URL: %w", err)
	case to.Host == "" || to.Scheme != "https" && (to.Scheme != "http" || at.Scheme == "https"):
		return "", fmt.Errorf("session: refusing reconnect URL with scheme %.40q", to.Scheme)
	}
	return to.String(), nil
}
