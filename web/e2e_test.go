//go:build e2e

package web_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const (
	isPlaying    = `window.sluice?.session.state === 'playing' && window.sluice.session.presentedFrames > 5`
	isPublishing = `window.sluice?.session.state === 'connected'`
	// totalAudioEnergy counts audio that is played, not merely received.
	isAudible = `(await window.sluice.raw()).some((s) => s.type === 'inbound-rtp' && s.kind === 'audio' && s.totalAudioEnergy > 0)`
)

// startPublisher opens the publish page and waits until both tracks arrive.
func startPublisher(t *testing.T, f *fakeGateway) *tab {
	t.Helper()
	p := openTab(t, newBrowser(t), f.url+"/publish/garden?auto=1&codec=vp8&width=640&height=360&fps=30")
	p.until(isPublishing)
	testwait.Eventually(t, "both tracks", func() bool { f.mu.Lock(); defer f.mu.Unlock(); return len(f.tracks) == 2 })
	return p
}

func TestPlayShowsRejections(t *testing.T) {
	tests := []struct {
		name, page string
		refusal    refusal
		title      string
		button     bool
	}{
		{"a proxy", "/play/garden", refusal{status: http.StatusServiceUnavailable, header: map[string]string{"Retry-After": "20"}}, "The gateway responded with status 503.", true},
		{"no such room", "/play/garden", refusal{status: http.StatusNotFound, body: map[string]string{"type": "/problems/room-not-found"}}, "There is no such room.", false},
		{
			"codec", "/play/garden",
			refusal{status: http.StatusUnprocessableEntity, body: map[string]string{"type": "/problems/sdp-no-common-codec", "detail": "The room has H264."}},
			"This browser cannot play the codec of this stream.", true,
		},
	}
	f := newFakeGateway(t)
	browser := newBrowser(t)
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f.refuse(&tt.refusal)
			p := openTab(t, browser, f.url+tt.page, "Failed to load resource")
			p.until(`document.querySelector('#notice-title').textContent === ` + jsString(tt.title))
			if shown := eval[bool](p, "!document.querySelector('#again').hidden"); shown != tt.button {
				t.Errorf("retry button shown: got %v, want %v", shown, tt.button)
			}
			if body := tt.refusal.body; body["detail"] != "" {
				if detail := eval[string](p, "document.querySelector('#notice-detail').textContent"); detail != body["detail"] {
					t.Errorf("detail is %q, want the gateway's own %q", detail, body["detail"])
				}
			}
		})
	}
}

func TestPublishExplainsAnInsecureAddress(t *testing.T) {
	f := newFakeGateway(t)
	url := strings.Replace(f.url, "127.0.0.1", "insecure.test", 1)
	p := openTab(t, newBrowser(t), url+"/publish/garden", "Cross-Origin-Opener-Policy", "Permissions-Policy")
	p.until(`document.querySelector('#notice-title').textContent === 'This address is not secure.'`)
	if disabled := eval[bool](p, "document.querySelector('#start').disabled"); !disabled {
		t.Error("the start button is enabled without media, want it disabled")
	}
}

func TestModules(t *testing.T) {
	f := newFakeGateway(t)
	p := openTab(t, newBrowser(t), f.url+"/")
	failures := eval[[]string](p, "import('/testdata/unit.js').then((unit) => unit.run())")
	for _, failure := range failures {
		t.Error(failure)
	}
	if count := eval[int](p, "import('/testdata/unit.js').then((unit) => unit.count())"); count < 20 {
		t.Errorf("%d unit tests ran, want at least 20", count)
	}
}
