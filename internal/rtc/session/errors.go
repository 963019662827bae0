package session

import (
	"errors"
	"fmt"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/whipclient"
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

// OfferError describes why an offer, answer or fragment was refused. Problem is the
// name of the problem type (the last element of /problems/<name>). Detail tells the
// client what was wrong and how to fix it.
type OfferError struct {
	Problem string
	Detail  string
}

func (e *OfferError) Error() string { return (*negotiate.OfferError)(e).Error() }

// Problem types for offers and fragments. The first two indicate invalid syntax, and
// the others a request for something unsupported.
const (
	ProblemMalformed       = negotiate.ProblemMalformed
	ProblemFragment        = negotiate.ProblemFragment
	ProblemDirection       = negotiate.ProblemDirection
	ProblemTooManyTracks   = negotiate.ProblemTooManyTracks
	ProblemMultipleStreams = "sdp-multiple-streams" // returned by earlier releases only
	ProblemNoCommonCodec   = negotiate.ProblemNoCommonCodec
	ProblemNoBundle        = negotiate.ProblemNoBundle
	ProblemNoRTCPMux       = negotiate.ProblemNoRTCPMux
	ProblemDTLSSetup       = negotiate.ProblemDTLSSetup
	ProblemFingerprint     = negotiate.ProblemFingerprint
	ProblemICE             = negotiate.ProblemICE
	ProblemTooComplex      = negotiate.ProblemTooComplex
	ProblemSimulcast       = negotiate.ProblemSimulcast
	ProblemJSON            = "json-malformed" // for JSON requests to a session's other resources
)

func refuse(problem, format string, args ...any) error {
	return &OfferError{Problem: problem, Detail: fmt.Sprintf(format, args...)}
}

// ResponseError is an error response from the server.
type ResponseError struct {
	Status     int
	Problem    string        // last element of the problem type (RFC 9457); "" if absent
	Detail     string        // the server's explanation
	RetryAfter time.Duration // 0 if absent; at most 10 minutes
}

func (e *ResponseError) Error() string { return (*whipclient.ResponseError)(e).Error() }

// exportError converts the error types of the internal packages to those of this
// package, so that callers can match them with errors.As.
func exportError(err error) error {
	switch e := err.(type) { //nolint:errorlint // the wrapped case follows
	case *negotiate.OfferError:
		return (*OfferError)(e)
	case *whipclient.ResponseError:
		return (*ResponseError)(e)
	case convertedError: // the caller's own error, from Staying.Connect
		return e.original
	}
	if e, ok := errors.AsType[*whipclient.ResponseError](err); ok {
		return convertedError{err, (*ResponseError)(e)}
	}
	return err
}

// convertedError is an error that also matches the converted form of an error it wraps.
type convertedError struct{ original, converted error }

func (e convertedError) Error() string   { return e.original.Error() }
func (e convertedError) Unwrap() []error { return []error{e.original, e.converted} }
