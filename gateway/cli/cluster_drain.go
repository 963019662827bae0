package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/internal/base/printable"
)

// drainCmd holds the flags of `sluice cluster drain`.
type drainCmd struct {
	apiClient `embed:""`
	Node      string        `arg:"" help:"Name of the node."`
	Deadline  time.Duration `env:"-" placeholder:"DURATION" help:"Maximum duration of the drain. Defaults to the node's --drain-deadline."`
	Wait      bool          `env:"-" help:"Wait for the drain to finish. Exit status 1: the drain was canceled."`
}

// drainView is the progress of a drain.
type drainView struct {
	Phase    string  `json:"phase"`
	Rooms    int     `json:"rooms_left"`
	Sessions int     `json:"sessions_left"`
	Encoders int     `json:"plain_publishers"`
	Seconds  float64 `json:"eta_s"` // until the deadline
}

// differsFrom reports whether more than the time has changed.
func (v drainView) differsFrom(before drainView) bool {
	before.Seconds = v.Seconds
	return v != before
}

// describe returns what is left, and what the drain waits for.
func (v drainView) describe() string {
	text := fmt.Sprintf("%s: %s and %s left", printable.String(v.Phase), countOf(v.Rooms, "room"), countOf(v.Sessions, "session"))
	if v.Phase == "drained" || v.Phase == "none" {
		return text
	}
	remaining := countOf(int(v.Seconds), "second")
	if v.Seconds >= 120 {
		remaining = countOf(int(math.Round(v.Seconds/60)), "minute")
	}
	text += ", " + remaining + " until the deadline."
	if v.Encoders > 0 {
		text += " " + countOf(v.Encoders, "publisher") + " cannot be asked to reconnect: whatever still publishes near the deadline is disconnected."
	}
	return text
}

// countOf returns a number with a noun, in the singular or the regular plural.
func countOf(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// With --wait, the drain is polled every pollInterval until maxPollFailures consecutive
// polls fail. Polls can fail while the node waits for a new leader.
const (
	pollInterval    = 500 * time.Millisecond
	maxPollFailures = 10
)

func (d *drainCmd) run(ctx context.Context, stdout io.Writer) error {
	body := map[string]string{}
	if d.Deadline != 0 {
		body["deadline"] = d.Deadline.String()
	}
	var startInc uint64
	if d.Wait {
		startInc = d.incarnation(ctx)
	}
	if _, err := d.call(ctx, http.MethodPost, nodePath(d.Node, "drain"), body); err != nil {
		return err
	}
	if !d.Wait {
		tokenFlag := ""
		if d.TokenFile != "" {
			tokenFlag = " --token-file " + d.TokenFile
		}
		return d.printStatus(stdout, "%s is draining; to cancel: sluice cluster undrain %s --url %s%s", d.Node, d.Node, d.URL, tokenFlag)
	}
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	failures := 0
	for before := (drainView{}); ; {
		text, now, err := d.progress(ctx)
		if err == nil {
			failures = 0
		} else {
			failures++
			if failures == maxPollFailures || ctx.Err() != nil {
				return err
			}
		}
		if err == nil && now.differsFrom(before) {
			before = now
			if err := d.report(stdout, text, now); err != nil {
				return err
			}
		}
		switch {
		case err == nil && now.Phase == "drained":
			return nil
		case err == nil && now.Phase == "none" && startInc != 0 && d.incarnation(ctx) != startInc:
			return d.printStatus(stdout, "%s has restarted", d.Node)
		case err == nil && now.Phase == "none":
			return &statusError{statusFailed, errors.New("the drain was canceled")}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return &statusError{statusNotRun, fmt.Errorf("%s is still draining", d.Node)}
		}
	}
}

// incarnation returns the node's incarnation number, which changes when the node
// restarts, or 0 if the request fails.
func (d *drainCmd) incarnation(ctx context.Context) uint64 {
	var n nodeView
	text, err := d.call(ctx, http.MethodGet, nodePath(d.Node, ""), nil)
	if err != nil || json.Unmarshal(text, &n) != nil {
		return 0
	}
	return n.Inc
}

func (d *drainCmd) progress(ctx context.Context) (text []byte, now drainView, err error) {
	text, err = d.call(ctx, http.MethodGet, nodePath(d.Node, "drain"), nil)
	if err != nil {
		return nil, now, err
	}
	if err := json.Unmarshal(text, &now); err != nil {
		return nil, now, &statusError{statusNotRun, fmt.Errorf("read the node's response: %w", err)}
	}
	return text, now, nil
}

func (d *drainCmd) report(stdout io.Writer, text []byte, now drainView) error {
	if d.JSON {
		_, err := fmt.Fprintf(stdout, "%s\n", bytes.TrimSpace(text))
		return err
	}
	return d.printStatus(stdout, "%s", now.describe())
}
