package webhook

import (
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/base/env"
)

// Config configures an Outbox. [DefaultConfig] sets everything that has a
// default.
type Config struct {
	Path    string        // of the outbox file
	URLs    []string      // the endpoints; they come from the operator, never from clients
	Types   []events.Type // event types to send; empty means all
	Secrets []Secret      // for the endpoints that are not in EndpointSecrets
	Log     *slog.Logger

	// EndpointSecrets holds separate secrets by URL, so that one receiver cannot forge
	// requests to another.
	EndpointSecrets map[string][]Secret

	// SharedSpace, if not nil, returns the free bytes that another writer on the disk can still
	// use, or false while there is none. The file takes at most a quarter of that space.
	SharedSpace func() (left int64, shared bool)

	Timeout time.Duration // of one request, including its response
	// MinWait and MaxWait limit the retry delay, which doubles from MinWait up to
	// MaxWait. The actual wait is a random value between half of the delay and all of
	// it.
	MinWait, MaxWait time.Duration
	// GoneWait is how long to pause an endpoint after a 410 response.
	GoneWait time.Duration
	// Tries is how often an available endpoint may reject an event before it becomes a
	// dead letter.
	Tries int
	// MaxAge is how long an event may stay pending before it becomes a dead letter.
	MaxAge  time.Duration
	Workers int // requests in flight to one endpoint

	MaxQueue   int   // bytes of events in memory that wait to be written
	MaxPending int   // pending events on disk, per endpoint
	MaxBytes   int64 // bytes of those events
	MaxDead    int   // dead letters per endpoint
	DeadBytes  int64 // bytes of those dead letters
	DeadAge    time.Duration

	Gather  time.Duration // how long the writer collects events before a commit
	Recover time.Duration // delay before a failed commit is retried
	Sweep   time.Duration // interval between checks for expired events

	// Env is for the tests of this module. Leave it nil.
	Env *env.Env
}

// DefaultConfig returns a Config with the default limits and timeouts.
func DefaultConfig() Config {
	return Config{
		Timeout: 15 * time.Second, MinWait: time.Second, MaxWait: 10 * time.Minute, GoneWait: time.Hour,
		Tries: 20, MaxAge: 72 * time.Hour, Workers: 8,
		MaxQueue: 32 << 20, MaxPending: 1_000_000, MaxBytes: 256 << 20,
		MaxDead: 10_000, DeadBytes: 64 << 20, DeadAge: 14 * 24 * time.Hour,
		Gather: 5 * time.Millisecond, Recover: time.Second, Sweep: time.Minute,
	}
}

// Validate reports all errors in the configuration.
func (c *Config) Validate() error {
	var errs []error
	for i, text := range c.URLs {
		if err := CheckURL(text); err != nil {
			errs = append(errs, err)
		}
		if slices.Contains(c.URLs[:i], text) {
			errs = append(errs, fmt.Errorf("%s is listed twice", redactURL(text)))
		}
	}
	if len(c.URLs) > maxEndpoints {
		errs = append(errs, fmt.Errorf("there are more than %d endpoints", maxEndpoints))
	}
	if len(c.Secrets) == 0 && (len(c.URLs) == 0 || slices.ContainsFunc(c.URLs, func(url string) bool { return len(c.EndpointSecrets[url]) == 0 })) {
		errs = append(errs, errors.New("there is no secret to sign with"))
	}
	for _, d := range []time.Duration{c.Timeout, c.MinWait, c.GoneWait, c.MaxAge, c.DeadAge, c.Recover, c.Sweep} {
		if d <= 0 {
			errs = append(errs, errors.New("a duration is not positive"))
		}
	}
	if c.MaxWait < c.MinWait || c.Gather < 0 {
		errs = append(errs, errors.New("MaxWait is less than MinWait, or Gather is negative"))
	}
	if min(c.Tries, c.Workers, c.MaxQueue, c.MaxPending, c.MaxDead) < 1 || min(c.MaxBytes, c.DeadBytes) < 1 {
		errs = append(errs, errors.New("a limit is not positive"))
	}
	return errors.Join(errs...)
}

const maxEndpoints = 16

// CheckURL returns an error if a URL is not a valid endpoint. The error omits the
// query, which may contain secrets.
func CheckURL(text string) error {
	u, err := url.Parse(text)
	switch {
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "":
		return fmt.Errorf("%s is not an http or https URL", redactURL(text))
	case u.User != nil || u.Fragment != "":
		return fmt.Errorf("%s: a user or a fragment is not allowed in the URL", redactURL(text))
	default:
		return nil
	}
}

// KnownTypes returns the event types that Config.Types may contain.
func KnownTypes() []events.Type {
	return []events.Type{
		events.SessionJoined, events.SessionLeft, events.PublicationStarted, events.PublicationStopped, events.PublicationMuted,
		events.ProgramChanged, events.LayerChanged, events.QualityChanged, events.RoomChanged, events.RoomEnded, events.MessageSent,
		events.ModeChanged, events.PathChanged, events.SourceChanged, events.DestinationChanged, events.DVRChanged, events.HealthChanged,
		events.ParticipantJoined, events.ParticipantChanged, events.ParticipantLeft,
		events.CallRinging, events.CallUnavailable, events.CallAccepted, events.CallDeclined, events.CallCancelled, events.CallMissed, events.CallEnded, events.CallChanged,
		events.RecordingStarted, events.RecordingStopped, events.RecordingReady, events.RecordingStored, events.RecordingFailed, events.RecordingDeleted,
		events.RecordingComposing, events.RecordingComposed, events.RecordingComposeFailed, events.RecordingAvailable,
	}
}

// redactURL removes the user, query and fragment from a URL, for errors and status
// output.
func redactURL(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return "the URL"
	}
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}).String()
}
