package packager

import "errors"

// Errors of a Packager.
var (
	// ErrNotLive means that the room has no live program.
	ErrNotLive = errors.New("the room has no live program")
	// ErrUnsupported means that HLS cannot carry the program. The error that wraps it
	// names the codec and says what to do.
	ErrUnsupported = errors.New("HLS cannot carry the program feed")
	// ErrNotFound means that a playlist or object does not exist, or no longer does.
	ErrNotFound = errors.New("no such playlist or segment")
	// ErrTooFarAhead means that a blocking reload names a part that is not due soon, or a
	// part without its segment.
	ErrTooFarAhead = errors.New("the requested segment or part is too far ahead")
	// ErrTimeout means that a blocked request has waited for as long as it may.
	ErrTimeout = errors.New("the stream has not advanced in time")
	// ErrTooManyWaiters means that the limit on blocked requests is reached.
	ErrTooManyWaiters = errors.New("too many requests are waiting for the stream")
	// ErrClosed means that a request would have to wait for a packager that has been closed
	// or has handed over.
	ErrClosed = errors.New("the packager has stopped")
)
