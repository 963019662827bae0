//go:build e2e && long && linux

package pages_test

import (
	"net/url"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

const withRewind = `"title":"The quarterly town hall meeting","public":true,"hls":true,"dvr":{"keep":600,"viewers":true}`

// checkEmbed requires, at 16:9 on a phone, that the visible parts of the player fit and do not cover each other.
func (p adminPage) checkEmbed(name string) {
	p.t.Helper()
	var faults []string
	p.Resize(390, 219)
	p.Run(`q('#pause').focus()`, nil) // keeps the controls visible
	for _, theme := range []string{"dark", "light"} {
		p.PreferColorScheme(theme)
		p.Until(`!document.getAnimations().some((a) => a instanceof CSSTransition)`)
		p.Screenshot(name + "-16x9-" + theme)
	}
	p.Run(`((boxes) => boxes.flatMap(([id, a], i) => [
		(a.left < 0 || a.top < 0 || a.right > innerWidth || a.bottom > innerHeight) && id + ' is outside',
		...boxes.slice(i + 1).map(([other, b]) => a.left < b.right - 1 && b.left < a.right - 1 && a.top < b.bottom - 1 && b.top < a.bottom - 1 && id + ' overlaps ' + other),
	]).filter(Boolean))([...document.querySelectorAll('#room, .pill, #notice-title, #notice-detail, #notice-next, #seek-bar, button')]
		.filter((e) => e.checkVisibility({visibilityProperty: true})).map((e) => [e.id, e.getBoundingClientRect()]))`, &faults)
	if len(faults) > 0 {
		p.t.Errorf("%s: %q", name, faults)
	}
	p.audit(name)
}

func TestE2ESmallEmbedFits(t *testing.T) {
	s := openProxiedShow(t, withRewind)
	s.Visit("/embed/show")
	s.Until(harness.IsPlaying + ` && !q('#past').hidden`)
	s.checkEmbed("embed-live")

	s.Visit("/embed/show?mode=hls")
	s.Until(harness.PlaysHLS)
	s.Run(`q('#low-latency').hidden = q('#mode').hidden = false`, nil) // as after a fallback
	s.checkEmbed("embed-hls")

	s.Visit("/embed/show")
	s.Until(harness.IsPlaying)
	s.call("POST", "/v1/rooms/show/end", "")
	s.WaitText("#replay", "Watch replay")
	s.checkEmbed("embed-replay")
	s.call("PATCH", "/v1/rooms/show", `{"public":false}`)
	s.Visit("/embed/show")
	s.WaitText("#notice", "private")
	s.checkEmbed("embed-private")
	s.call("PATCH", "/v1/rooms/show", `{"public":true}`)
	s.WaitText("#notice-title", "offline")
}

func TestE2EPlayerLinksToMoments(t *testing.T) {
	s := openProxiedShow(t, withRewind)
	link := func(from, to time.Duration) string {
		at := func(d time.Duration) []string { return []string{time.Now().Add(d).UTC().Format(time.RFC3339)} }
		return "/play/show?" + url.Values{"from": at(from), "to": at(to)}.Encode()
	}
	s.Visit("/play/show")
	s.Click("#open-clip")
	t.Run("a link that starts too early", func(*testing.T) {
		s.Visit(link(-time.Hour, 5*time.Minute))
		s.WaitText("#link-fault", "No video is stored for")
		s.audit("play-early-link")
	})
	t.Run("a clip that ends in the future", func(*testing.T) {
		s.Until(`/ [01]:\d\d$/.test(q('#position').textContent)`)
		s.Click("#open-clip")
		s.Until(`/^\D*[01]:\d\d\b/.test(q('#clip-length').textContent)`)
		s.Click("#clip-close")
	})
	t.Run("sharing the moment", func(*testing.T) {
		s.Click("#open-share")
		s.Until(`Date.now() - Date.parse(new URL(q('#share-link').value).searchParams.get('from')) < 600e3`)
		s.audit("play-share-moment")
		s.Click("#share-moment")
		s.Until(`!q('#share-link').value.includes('from=')`)
	})
}

func TestE2EHealthGraphsHaveRoomForTheirLabels(t *testing.T) {
	s := openProxiedShow(t, `"public":true`)
	s.Visit("/admin?room=show#token=owner-key")
	s.Resize(1280, 800)
	const labels = `[...document.querySelectorAll('.room-health svg')].map((chart) => [...chart.querySelectorAll('text')].map((label) => label.getBoundingClientRect()))`
	s.Until(labels + `.flat().length > 12 && innerWidth === 1280`)
	gap := s.Number(`Math.min(...` + labels + `.flatMap((boxes) => boxes.flatMap((a, i) => boxes.slice(i + 1)
		.filter((b) => Math.abs(a.right - b.right) < 1 || a.top === b.top)
		.map((b) => Math.max(b.left - a.right, a.top - b.bottom)))))`)
	if gap < 6 {
		t.Errorf("got %.0f pixels between two labels of an axis, want at least 6", gap)
	}
	s.Run(`q('.room-health').scrollIntoView()`, nil)
	s.audit("health")
}
