//go:build e2e

package web_test

import (
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const (
	inCall  = `document.querySelector('#state').textContent === 'In the meeting'`
	isOver  = `!document.querySelector('#over').hidden && document.activeElement.id === 'over-title' && document.querySelector('#over-title').textContent === `
	refused = `!document.querySelector('#refusal').hidden && document.querySelector('#refusal-title').textContent === `
	meeting = "/meet/garden?name=Ann&width=320&height=180&fps=15"
)

// joinCall opens the call page and joins.
func joinCall(t *testing.T, r *fakeRoom, allowed ...string) *tab {
	t.Helper()
	p := openTab(t, newBrowser(t), r.url+meeting+"&auto=1", allowed...)
	p.until(inCall + ` && window.sluice.call.camera.state === 'connected'`)
	// A viewer of the fake gets only the tracks that have arrived before its offer.
	testwait.Eventually(t, "audio and video arrive", func() bool { r.mu.Lock(); defer r.mu.Unlock(); return len(r.tracks) == 2 })
	return p
}

// identityOf returns the participant key of the page's user.
func identityOf(p *tab) string {
	p.t.Helper()
	return eval[string](p, "window.sluice.call.key")
}

func TestMeetShowsJoinRejections(t *testing.T) {
	r := newFakeRoom(t)
	browser := newBrowser(t)
	for _, tt := range []struct {
		name    string
		refusal refusal
		title   string
		prompt  bool
	}{
		{"locked", refusal{status: 403, body: map[string]string{"type": "/problems/room-locked"}}, "The room is locked.", false},
		{"too many attempts", refusal{status: 429, body: map[string]string{"type": "/problems/too-many-passwords"}}, "Too many wrong passwords.", false},
		{"password", refusal{status: 403, body: map[string]string{"type": "/problems/join-refused"}}, "This room needs an invite or a password.", true},
		{"full", refusal{status: 503, body: map[string]string{"type": "/problems/room-full"}}, "The room is full.", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r.set(func() { r.refusal = &tt.refusal })
			p := openTab(t, browser, r.url+meeting+"&auto=1", "Failed to load resource")
			p.until(refused + jsString(tt.title))
			if prompt := eval[bool](p, `!document.querySelector('#password-field').hidden`); prompt != tt.prompt {
				t.Errorf("password prompt: got %v, want %v", prompt, tt.prompt)
			}
		})
	}
}

// The token is renewed before it expires, and the sessions use the new one without
// reconnecting. The password is not sent again.
func TestMeetRenewsItsToken(t *testing.T) {
	r := newFakeRoom(t)
	r.set(func() { r.password, r.life = "open", 4*time.Second })
	p := openTab(t, newBrowser(t), r.url+meeting+"&auto=1", "403")
	p.until(refused + `'This room needs an invite or a password.'`)
	p.run(chromedp.SendKeys(chromedp.ID("password"), "open\r"))
	p.until(inCall + ` && window.sluice.call.camera.state === 'connected'`)
	if seen := r.joined(t, 2); seen.Password != "open" {
		t.Errorf("joined with %+v", seen)
	}
	if seen := r.joined(t, 3); seen.Authorization != "Bearer token-2" || seen.Password != "" || seen.Identity != r.joined(t, 2).Identity {
		t.Errorf("renewed with %+v", seen)
	}
	testwait.Eventually(t, "the newer token at the session", func() bool { r.mu.Lock(); defer r.mu.Unlock(); return len(r.refresh) > 0 && r.refresh[0] == "token-3" })
	if attempts := eval[int](p, "window.sluice.call.camera.facts.attempts"); attempts != 1 {
		t.Errorf("%d connections, want 1", attempts)
	}

	// When a renewal is rejected, the call ends with a notice.
	r.set(func() { r.refusal = &refusal{status: 403, body: map[string]string{"type": "/problems/join-refused"}} })
	p.until(isOver + `'Your time in this room is over.'`)
}

// A broken event stream resumes where it stopped, without affecting media.
func TestMeetResumesItsEvents(t *testing.T) {
	r := newFakeRoom(t)
	p := joinCall(t, r)
	me := identityOf(p)
	r.addPublisher(me, "Ann")
	r.addPublisher("ben-000001", "Ben")
	p.until(`[...document.querySelectorAll('.tile:not([data-own=true]) video')].some((v) => v.getVideoPlaybackQuality().totalVideoFrames > 5)`)
	p.until(`document.querySelectorAll('.tile').length === 2 && document.title.startsWith('(2)')`)

	r.cutStreams()
	r.emit("session.joined", map[string]any{"session": "v9", "role": "viewer", "publication": me, "identity": "cat", "name": "Cat"})
	p.until(`document.querySelector('#count').textContent === '3' && ` + inCall)
	p.until(`document.querySelector('#announce').textContent.includes('Cat joined.')`)
	r.mu.Lock()
	resumed := r.streams[len(r.streams)-1]
	r.mu.Unlock()
	if resumed.last != "life-4" || resumed.token != "token-1" {
		t.Errorf("resumed with %+v, want the last event ID and the token", resumed)
	}
	if attempts := eval[int](p, `window.sluice.call.players.get('ben-000001').facts.attempts`); attempts != 1 {
		t.Errorf("%d connections to Ben, want 1", attempts)
	}

	p.until(`document.querySelector('#recorded').hidden`)
	r.emit("recording.started", map[string]any{"recording": "a"})
	p.until(`document.querySelector('#recorded').checkVisibility() && document.querySelector('#announce').textContent.includes('is being recorded')`)
	r.emit("recording.stopped", map[string]any{"recording": "a"})
	p.until(`document.querySelector('#recorded').hidden`)

	r.emit("publication.muted", map[string]any{"publication": "ben-000001", "muted": map[string]bool{"audio": false, "video": true}})
	p.until(`document.querySelector('.tile[data-own=false]').dataset.picture === 'false'`)
	r.emit("publication.stopped", map[string]any{"publication": "ben-000001", "session": "s-ben-000001"})
	r.emit("session.left", map[string]any{"session": "s-ben-000001", "role": "publisher", "identity": "ben-000001", "name": "Ben", "cause": "deleted"})
	p.until(`document.querySelectorAll('.tile').length === 1 && window.sluice.call.players.size === 0`)
	p.until(`document.querySelector('#announce').textContent.includes('Ben left.')`)
}

// A user without devices, or without access to them, can still join.
func TestMeetWithoutDevices(t *testing.T) {
	r := newFakeRoom(t)
	browser := newBrowser(t)
	p := openTab(t, browser, r.url+"/meet/garden?name=Ann&auto=1&video=none&audio=0")
	p.until(inCall)
	insecure := openTab(t, browser, strings.Replace(r.url, "127.0.0.1", "insecure.test", 1)+"/meet/garden?name=Ben", "Cross-Origin-Opener-Policy", "Permissions-Policy")
	insecure.until(`document.querySelector('#notice-title').textContent === 'This address is not secure.'`)
	insecure.run(chromedp.Click(chromedp.ID("join")))
	insecure.until(inCall)
	for _, q := range []*tab{p, insecure} {
		q.until(`document.querySelector('#switch-microphone').disabled && document.querySelector('#switch-camera .label').textContent === 'No camera'`)
	}
	if n := r.countRequests("POST /whip/"); n != 0 {
		t.Errorf("got %d offers, want 0", n)
	}
}

func TestMeetExplainsAFullRoom(t *testing.T) {
	r := newFakeRoom(t)
	r.refuse(&refusal{status: 503, body: map[string]string{"type": "/problems/room-full"}})
	p := openTab(t, newBrowser(t), r.url+meeting+"&auto=1", "Failed to load resource")
	p.until(`document.querySelector('#trouble-title').textContent === 'The others cannot see or hear you.'`)
}
