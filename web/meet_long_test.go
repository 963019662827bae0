//go:build e2e && long

package web_test

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// A user can join, chat and leave with only the keyboard.
func TestMeetByKeyboard(t *testing.T) {
	r := newFakeRoom(t)
	p := openTab(t, newBrowser(t), r.url+"/meet/garden?width=320&height=180&fps=15")
	p.until(`document.activeElement.id === 'name' && document.querySelector('#preview').videoWidth > 0`)
	p.run(chromedp.KeyEvent("Ann Lee" + kb.Enter))
	p.until(inCall)
	if seen := r.joined(t, 1); seen.Name != "Ann Lee" || !strings.HasPrefix(seen.Identity, "ann-lee-") || seen.Password != "" {
		t.Errorf("joined with %+v", seen)
	}
	p.until(`document.activeElement.id === 'switch-microphone'`)
	p.run(chromedp.KeyEvent(" "))
	p.until(`document.querySelector('#switch-microphone .label').textContent === 'Unmute'`)
	testwait.Eventually(t, "the muted state", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.state["microphone"] == false
	})
	p.run(chromedp.KeyEvent(strings.Repeat(kb.Tab, 4) + kb.Enter))
	p.until(`!document.querySelector('#panel').hidden && document.activeElement.id === 'text'`)
	p.run(chromedp.KeyEvent("hello" + kb.Enter))
	p.until(`document.querySelector('.message.own .message-text')?.textContent === 'hello'`)
	p.run(chromedp.KeyEvent(kb.Escape))
	p.until(`document.querySelector('#panel').hidden && document.activeElement.id === 'open-chat'`)
	p.run(chromedp.KeyEvent(strings.Repeat(kb.Tab, 3) + kb.Enter))
	p.until(isOver + `'You left the meeting.'`)
	testwait.Eventually(t, "DELETE", func() bool { return r.countRequests("DELETE /s/1") == 1 })
	if name := eval[string](p, `JSON.parse(localStorage.getItem('sluice.meet')).name`); name != "Ann Lee" {
		t.Errorf("remembers the name %q", name)
	}
}

func TestMeetShowsEndReason(t *testing.T) {
	r := newFakeRoom(t)
	browser := newBrowser(t)
	for _, tt := range []struct{ name, cause, title string }{
		{"kicked", "kicked", "You were removed from the call."},
		{"revoked", "token-revoked", "Your access to this room was withdrawn."},
		{"ended", "", "The room was ended."},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := openTab(t, browser, r.url+meeting+"&auto=1", "404", "/v1/rooms/garden/join")
			p.until(inCall + ` && window.sluice.call.camera.state === 'connected'`)
			posts := r.countRequests("POST /whip/")
			me := identityOf(p)
			// A token that can still be renewed has only lost a grant.
			r.set(func() { r.refusal = &refusal{status: 401, body: map[string]string{"type": "/problems/token-revoked"}} })
			defer r.set(func() { r.refusal = nil })
			if tt.cause == "" {
				r.emit("room.ended", nil)
			} else {
				r.emit("session.left", map[string]any{"session": "x", "role": "publisher", "publication": me, "identity": me, "cause": "deleted"}) // of an old session
				r.emit("session.left", map[string]any{"session": "y", "role": "publisher", "publication": me, "identity": me, "cause": tt.cause})
			}
			p.until(isOver + jsString(tt.title))
			if n := r.countRequests("POST /whip/"); n != posts {
				t.Errorf("%d offers after the end", n-posts)
			}
			if live := eval[bool](p, `document.querySelector('#preview').srcObject?.getTracks().some((track) => track.readyState === 'live') ?? false`); live {
				t.Error("the camera is still on")
			}
		})
	}
}

// Closing the tab deletes its sessions.
func TestMeetEndsWithThePage(t *testing.T) {
	r := newFakeRoom(t)
	p := joinCall(t, r)
	r.addPublisher("ben-000001", "Ben")
	p.until(`window.sluice.call.players.get('ben-000001')?.state === 'connected'`)
	p.run(chromedp.Navigate("about:blank"))
	testwait.Eventually(t, "DELETE of both sessions", func() bool { return r.countRequests("DELETE /s/1") == 1 && r.countRequests("DELETE /s/2") == 1 })
}

func TestMeetDoesNotSaveParametersOfTheLink(t *testing.T) {
	r := newFakeRoom(t)
	p := openTab(t, newBrowser(t), r.url+meeting+"&video=none&audio=0&auto=1")
	p.until(inCall)
	choose := func(id, value string) {
		eval[any](p, `Object.assign(document.getElementById(`+jsString(id)+`), { value: `+jsString(value)+` }).dispatchEvent(new Event('change'))`)
	}
	checkNextLobby := func(want string) {
		t.Helper()
		p.run(chromedp.Navigate(r.url + "/meet/garden"))
		p.until(`document.querySelector('#camera').length > 1`)
		if got := eval[string](p, `['name', 'camera', 'microphone'].map((id) => document.getElementById(id).value).join()`); got != want {
			t.Errorf("got the name, camera and microphone %q, want %q", got, want)
		}
	}
	choose("speaker", "")
	checkNextLobby(",,")
	choose("camera", "off")
	checkNextLobby(",off,")
}
