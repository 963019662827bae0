package simulation

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

// claim is the result of a publisher's offer, which gives a room an owner if it has none.
type claim struct {
	status int
	owner  string // for 201
	took   time.Duration
}

// claim opens a publisher's session through m, and ends it at once. Any goroutine may call it.
func (w *world) claim(m *machine, room string) (c claim) {
	send := func(method, path, body string) (status int, location string) {
		req, _ := http.NewRequestWithContext(w.Context(), method, "http://"+m.cfg.HTTP+path, strings.NewReader(body))
		req.Header.Set("Authorization", "Bearer "+w.api.mint("claimant", auth.Publish))
		req.Header.Set("Content-Type", "application/sdp")
		resp, err := w.api.client.Do(req)
		if err != nil {
			w.Error(err)
			return 0, ""
		}
		defer resp.Body.Close()
		return resp.StatusCode, resp.Header.Get("Location")
	}
	start := time.Now()
	status, location := send(http.MethodPost, "/whip/"+room, w.offer)
	c.status, c.took = status, time.Since(start)
	if status == http.StatusCreated {
		session := path.Base(location)
		c.owner, _, _ = strings.Cut(session, ".")
		send(http.MethodDelete, "/s/"+session, "")
	}
	return c
}

// claimOn returns a new room that m owns.
func (w *world) claimOn(m *machine) (room string) {
	room = w.newName("room")
	if c := w.claim(m, room); c.owner != m.name {
		w.Fatalf("got %+v, want %s on %s", c, room, m.name)
	}
	return room
}

// reclaim claims a room through m until another node than lost owns it.
func (w *world) reclaim(m *machine, room string, lost *machine) {
	for start := time.Now(); ; time.Sleep(pollInterval) {
		c := w.claim(m, room)
		if c.status == http.StatusCreated && c.owner != lost.name {
			return
		}
		if time.Since(start) > recoveryLimit {
			w.Fatalf("%s cannot be claimed: got %+v", room, c)
		}
	}
}

// keepClaiming claims new rooms through m, as arriving publishers do, until stop is called.
func (w *world) keepClaiming(m *machine) (stop func() []claim) {
	ctx, cancel := context.WithCancel(w.Context())
	prefix := w.newName("new")
	var claims []claim
	var claiming sync.WaitGroup
	claiming.Go(func() {
		for ; ctx.Err() == nil; _ = retry.Sleep(ctx, time.Second) {
			claims = append(claims, w.claim(m, fmt.Sprint(prefix, "-", len(claims))))
		}
	})
	w.Cleanup(claiming.Wait)
	return func() []claim {
		cancel()
		claiming.Wait()
		return claims
	}
}
