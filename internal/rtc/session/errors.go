package session

import (
	"errors"
	"fmt"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// Errors returned by this package.
var (
	ErrNotFound             = errors.New("session: no such session")
	ErrMediaType            = errors.New("session: wrong media type")
	ErrTooLarge             = errors.New("session: body too large")
	ErrTimeout              = errors.New("session: timeout reading the body")
	ErrPrecondition         = errors.New("session: If-Match does not match")
	ErrPreconditionRequired = errors.New("session: If-Match is missing")
	ErrClosed               = errors.New("session: stopping")
	ErrUnanswered           = errors.New("session: the offer has no answer yet")
	ErrAnswered             = errors.New("session: no SDP is expected")
	ErrTooMany              = errors.New("session: too many sessions")
)

// ErrRateLimited is returned for a session that is patched too often.
var ErrRateLimited = errors.New("session: too many requests")

// ProblemJSON is the problem type for JSON requests to a session's other resources.
const ProblemJSON = "json-malformed"

func refuse(problem, format string, args ...any) error {
	return &negotiate.OfferError{Problem: problem, Detail: fmt.Sprintf(format, args...)}
}
