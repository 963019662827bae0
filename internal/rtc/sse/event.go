package sse

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// Type names an event of a session.
type Type string

// Reconnect asks the client to open another session and then end this one. Every
// session that may have to move supports it.
const Reconnect Type = "reconnect"

// Move is the data of Reconnect.
type Move struct {
	URL string `json:"url,omitempty"` // endpoint for the new session; "" means the original one
	Offsets
}

// Offsets are the differences between the RTP timestamps of a viewer's session and the
// publisher's, modulo 2^32. A field is nil if that kind is not sent. They let a client
// match the frames of two sessions.
type Offsets struct {
	Video *uint32 `json:"rtp_offset,omitempty"`
	Audio *uint32 `json:"audio_rtp_offset,omitempty"`
}

// ProblemTypes is the problem type of a request for unknown event types.
const ProblemTypes = "events-unknown"

const maxUnknownListed = 8 // unknown types listed in an error response

// event is an encoded event with its sequence number.
type event struct {
	id   uint64
	kind Type
	text []byte // in text/event-stream format
}

// newEvent encodes an event. JSON escapes line breaks, so the data is a single line.
func newEvent(id uint64, kind Type, data any) (event, error) {
	text, err := json.Marshal(data)
	if err != nil {
		return event{}, fmt.Errorf("sse: encode an event: %w", err)
	}
	return event{id, kind, fmt.Appendf(nil, "id: %d\nevent: %s\ndata: %s\n\n", id, kind, text)}, nil
}

// join concatenates types with a separator.
func join(types []Type, separator string) string {
	names := make([]string, len(types))
	for i, t := range types {
		names[i] = string(t)
	}
	return strings.Join(names, separator)
}

// parseTypes parses the body of a stream request: a JSON array of advertised types, or
// an empty body for all of them.
func parseTypes(body []byte, advertised []Type) ([]Type, error) {
	if len(body) == 0 {
		return advertised, nil
	}
	var requested []Type
	if err := json.Unmarshal(body, &requested); err != nil || len(requested) == 0 {
		return nil, refuse(session.ProblemJSON, "Send a JSON array of event types, or no body for all of them: %s.", join(advertised, ", "))
	}
	var types []Type
	var unknown []string
	for _, t := range requested {
		switch {
		case !slices.Contains(advertised, t):
			unknown = append(unknown, fmt.Sprintf("%.40q", string(t)))
		case !slices.Contains(types, t):
			types = append(types, t)
		}
	}
	if len(unknown) > maxUnknownListed {
		unknown = append(unknown[:maxUnknownListed], "and more")
	}
	if len(unknown) > 0 {
		return nil, refuse(ProblemTypes, "Unknown event types: %s. The supported types are %s.", strings.Join(unknown, ", "), join(advertised, ", "))
	}
	return types, nil
}

func refuse(problem, format string, args ...any) error {
	return &negotiate.OfferError{Problem: problem, Detail: fmt.Sprintf(format, args...)}
}
