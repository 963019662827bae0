package cli

// statusError is an error with a specific exit status. If err is nil, the command has
// already reported the failure and nothing more is printed.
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

// Nonzero exit statuses.
const (
	statusFailed = 1 // the command ran and found a failure
	statusNotRun = 2 // the command could not run
)
