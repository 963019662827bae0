package analytics

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/name"
)

// MaxReportSize is the limit on a report's JSON, in bytes.
const MaxReportSize = 1 << 10

const (
	maxFirstFrame = 5 * time.Minute
	maxPlayed     = 365 * 24 * time.Hour
	maxFreezes    = 100_000_000
	maxDimension  = 16384 // pixels
)

var (
	reportDevices = []string{"desktop", "phone", "tablet", "tv", "other"}
	playerPattern = regexp.MustCompile(`^[A-Za-z0-9_-]{16,64}$`)
)

// Report is a player's description of its session so far. Its counters are cumulative.
type Report struct {
	FirstFrameMS float64 `json:"first_frame_ms"`
	PlayedMS     float64 `json:"played_ms"`
	Freezes      int64   `json:"freezes"`
	FreezeMS     float64 `json:"freeze_ms"`
	Width        int64   `json:"width"`
	Height       int64   `json:"height"`
	Device       string  `json:"device"`

	// The rest is for sessions that exist only through their reports. Others ignore it.
	Player      string `json:"player"` // a secret that the player has chosen
	Publication string `json:"publication"`
	Continued   bool   `json:"continued"` // an earlier report was accepted, perhaps by another node
	Final       bool   `json:"final"`
}

// Validate returns a problem that names the first invalid field. A standalone report is
// one of an HLS or direct session.
func (r Report) Validate(standalone bool) error {
	for _, f := range []struct {
		name         string
		value, limit float64
	}{
		{"first_frame_ms", r.FirstFrameMS, float64(maxFirstFrame.Milliseconds())},
		{"played_ms", r.PlayedMS, float64(maxPlayed.Milliseconds())},
		{"freezes", float64(r.Freezes), maxFreezes},
		{"freeze_ms", r.FreezeMS, float64(maxPlayed.Milliseconds())},
		{"width", float64(r.Width), maxDimension},
		{"height", float64(r.Height), maxDimension},
	} {
		if f.value < 0 || f.value > f.limit {
			return problem.InvalidField("%s must be from 0 to %.0f.", f.name, f.limit)
		}
	}
	switch {
	case r.FreezeMS > r.PlayedMS:
		return problem.InvalidField("freeze_ms must not exceed played_ms, which includes it.")
	case (r.Width == 0) != (r.Height == 0):
		return problem.InvalidField("width and height must be sent together.")
	case r.Device != "" && !slices.Contains(reportDevices, r.Device):
		return problem.InvalidField("device must be one of %s.", strings.Join(reportDevices, ", "))
	case standalone && !playerPattern.MatchString(r.Player):
		return problem.InvalidField("player must be a random ID of 16 to 64 ASCII letters, digits, underscores or hyphens.")
	case r.Publication != "" && !name.Valid(r.Publication):
		return problem.InvalidField("publication must be the name of a publication.")
	}
	return nil
}

// Receipt is the response to a report.
type Receipt struct {
	IntervalMS int64 `json:"interval_ms"` // until the next report; 0 asks for no more
}

func fromMS(ms float64) time.Duration { return time.Duration(ms) * time.Millisecond }
