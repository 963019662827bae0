package share

import (
	"fmt"
	"math"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/recording"
)

const (
	// table has one notice for each recording, by its ID. The entries name no room, so that they
	// outlive it. The registry writes them with a command of version 4.
	table = "recording-shares"
	// lifetime is how long a notice is listed after its recording has ended.
	lifetime = 7 * 24 * time.Hour
)

// notice is the value of a registry entry.
type notice struct {
	Room       string         `json:"room"`
	Started    recording.Time `json:"started"`
	Duration   int64          `json:"duration_ms"`
	Identities []string       `json:"identities"`
}

func noticeOf(m *recording.Manifest) notice {
	return notice{Room: m.Room, Started: m.Started, Duration: m.Duration, Identities: m.SharedWith}
}

// Recording is a shared recording as a participant sees it.
type Recording struct {
	ID       string         `json:"recording"`
	Room     string         `json:"room"`
	Call     string         `json:"call,omitempty"`
	Started  recording.Time `json:"started"`
	Duration int64          `json:"duration_ms"`
	URL      string         `json:"url"`
}

func (n *notice) view(baseURL, id string) Recording {
	r := Recording{ID: id, Room: n.Room, Started: n.Started, Duration: n.Duration, URL: baseURL + "/v1/me/recordings/" + id}
	if call, ok := access.CallOf(n.Room); ok {
		r.Call = call
	}
	return r
}

// Cursor returns the position of the recording in lists. The cursor of the newest sorts first.
func (r Recording) Cursor() string {
	return fmt.Sprintf("%019d%s", math.MaxInt64-r.Started.UnixMilli(), r.ID)
}
