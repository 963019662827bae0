package cli

// statusError is an error with an exit status of its own; without a text
// there is nothing to add to what was printed.
type statusError struct {
	status int
	err    error
}

func (e *statusError) Error() string {
	if e.err == nil {
		return ""
	}
	return e.err.Error()
}

func (e *statusError) Unwrap() error { return e.err }

// The exit statuses of `sluice conformance`, beside 0.
const (
	statusFailed = 1 // a MUST failed
	statusNotRun = 2
)
