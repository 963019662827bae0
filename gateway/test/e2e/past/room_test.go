//go:build e2e && linux

package past_test

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

const withDVR = `"hls":true,"dvr":{"keep":3600,"viewers":true}`

// room is the room "demo" on its own node.
type room struct {
	*gatewaytest.Binary
	t    *testing.T
	URLs map[string]string
}

// startRoom starts a node, and creates the room with some JSON fields.
func startRoom(t *testing.T, fields string, flags ...string) room {
	t.Helper()
	flags = append([]string{"--turn", "off", "--record-min-free", "0"}, flags...)
	r := room{Binary: gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: flags}), t: t}
	body := harness.Request(t, http.StatusCreated, "POST", r.URL+"/v1/rooms", `{"name":"demo",`+fields+`}`)
	r.URLs = fixture.Decode[struct{ URLs map[string]string }](t, fixture.Response{Body: string(body)}).URLs
	return r
}

func (r room) get(path string) string {
	r.t.Helper()
	return harness.FetchText(r.t, r.URL+path)
}

func (r room) spans() []fixture.DVRSpan {
	r.t.Helper()
	return fixture.Decode[struct{ Items []fixture.DVRSpan }](r.t, fixture.Response{Body: r.get(fixture.DVRList)}).Items
}

// awaitStored returns the last span once it has a length of media after a time.
func (r room) awaitStored(after time.Time, length time.Duration) (last fixture.DVRSpan) {
	r.t.Helper()
	gatewaytest.Eventually(r.t, "the past has grown", func() bool {
		if spans := r.spans(); len(spans) > 0 {
			last = spans[len(spans)-1]
		}
		return last.To.Sub(after) >= length && last.To.Sub(last.From) >= length
	})
	return last
}

// clip downloads the clip of a range, and returns the path of its file.
func (r room) clip(query string) string {
	r.t.Helper()
	return harness.WriteFileIn(r.t, r.t.TempDir(), "clip.mp4", []byte(r.get(fixture.DVRClip+query)))
}

// hasStartedChild reports whether the node has a child process of any kind, or has had one.
func (r room) hasStartedChild() bool {
	r.t.Helper()
	all, err := procfs.AllProcs()
	if err != nil {
		r.t.Fatal(err)
	}
	return slices.ContainsFunc(all, func(p procfs.Proc) bool {
		stat, _ := p.Stat() // the process may have exited
		// A parent is credited with the page faults of the children that it has waited for.
		return stat.PPID == r.PID() || stat.PID == r.PID() && stat.CMinFlt > 0
	})
}
