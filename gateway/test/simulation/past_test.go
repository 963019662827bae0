package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/auth"
)

const (
	pastRoom = "stored"
	// maxTransit is how long a frame or a change of settings may take to reach the room's owner,
	// unless the cluster is partitioned.
	maxTransit = 2 * time.Second
)

// past is what clients know about a room with dvr. It is not a show, because its lock would keep
// the viewers out.
type past struct {
	locked, private restriction
	erased          time.Time    // before this, by an acknowledged request
	files           []storedFile // that any caller has received
}

// period has a zero end while it lasts.
type period struct{ from, to time.Time }

type periods []period

func (list *periods) begin() {
	if n := len(*list); n == 0 || !(*list)[n-1].to.IsZero() {
		*list = append(*list, period{from: time.Now()})
	}
}

func (list periods) end() {
	if n := len(list); n > 0 && list[n-1].to.IsZero() {
		list[n-1].to = time.Now()
	}
}

// contain reports whether a time is within a period by at least a margin, which may be negative.
func (list periods) contain(at time.Time, margin time.Duration) bool {
	return slices.ContainsFunc(list, func(p period) bool { return at.Sub(p.from) >= margin && (p.to.IsZero() || p.to.Sub(at) >= margin) })
}

// restriction is when a setting has certainly kept callers out.
type restriction struct {
	periods
	mayEnd bool // a request to lift it got 503, and may take effect at any time
}

func (w *world) startPast() {
	body := fmt.Sprintf(`{"name":%q,"hls":true,"dvr":{"viewers":true}}`, pastRoom)
	if r := w.operate(w.anyNode(), "POST", "/v1/rooms", body); !r.isOK() {
		w.Fatalf("got %v", r)
	}
	w.past.private.begin()
	w.startEncoder("host", pastRoom, w.api.mint("host", auth.Publish, auth.Moderate))
}

// changePast changes who may see the past or whether it is stored, and gives the room the time to
// store some media.
func (w *world) changePast() {
	m, settings := w.anyNode(), "/v1/rooms/"+pastRoom
	restrict := func(r *restriction, on, off string) {
		if pick(w, true, false) {
			if w.succeeded(w.operate(m, "PATCH", settings, on)) && !r.mayEnd {
				r.begin()
			}
			return
		}
		r.end()
		r.mayEnd = !w.succeeded(w.operate(m, "PATCH", settings, off)) || r.mayEnd
	}
	erase := func(method, path, body string) {
		if sent := time.Now(); w.operate(m, method, path, body).isOK() { // a room without dvr refuses DELETE
			w.past.erased = sent
		}
	}
	store := func() {
		w.succeeded(w.operate(w.anyNode(), "PATCH", settings, fmt.Sprintf(`{"dvr":{"viewers":%t}}`, pick(w, true, true, false))))
	}
	lock := func() { restrict(&w.past.locked, `{"locked":true}`, `{"locked":false}`) }
	open := func() { restrict(&w.past.private, `{"public":false}`, `{"public":true}`) }
	for range 1 + w.random.IntN(3) {
		pick(w, lock, lock, open, open, store, store,
			func() { erase("PATCH", settings, `{"dvr":null}`) },
			func() { erase("DELETE", settings+"/dvr", "") },
		)()
	}
	time.Sleep(pick(w, 0, 3*maxTransit))
}
