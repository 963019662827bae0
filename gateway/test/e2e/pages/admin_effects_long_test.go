//go:build e2e && long && linux

package pages_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestE2EAdminReportsWhatARevocationEnded(t *testing.T) {
	s := openProxiedShow(t, `"hls":true`)
	carl := fixture.ClaimsWith("carl", "show", auth.Subscribe)
	carl.Name = "Carl Moe"
	viewer := s.tab("/play/show#token=" + fixture.Mint(t, carl))
	viewer.Until(harness.IsPlaying)
	s.Visit("/admin?view=revocations#token=owner-key")
	s.Click("#new-revocation")
	s.set("#revoke-identity", "Carl Moe")
	s.Run(`q('#revoke-identity').form.requestSubmit()`, nil)
	s.WaitText("#notice", "No session has ended")
	s.audit("revoked-nobody")

	s.Visit("/admin")
	s.openDetails("show")
	s.Click(`.revoke[aria-label$="Carl Moe"]`)
	s.confirm("identity “carl”")
	s.WaitText("#notice", "1 session ended")
	viewer.WaitText("#notice-title", "revoked")
}

func TestE2EAdminPasswordProtects(t *testing.T) {
	s := openProxiedShow(t, `"public":true,"listed":true`)
	s.Visit("/admin#token=owner-key")
	s.edit("show")
	s.set("#room-password", "open sesame")
	s.audit("settings-password")
	s.save()
	s.checkRoom("show", `{"public":false,"protected":true}`)
	s.WaitText("#notice", "Viewers need the password")
	s.WaitText(".pill.protected", "Password")
	s.tab("/play/show").WaitText("#token-form", "")

	s.edit("show")
	s.Click("#room-private")
	s.save()
	s.checkRoom("show", `{"public":false,"protected":false}`)
}

func TestE2EAdminCountsHLSViewersAndNotItself(t *testing.T) {
	s := openProxiedShow(t, `"hls":true`)
	s.Visit("/admin#token=owner-key")
	s.Click(`[data-room=show] .open-room`)
	s.Until(`[...document.querySelectorAll('*')].some((e) => e.shadowRoot?.querySelector('video')?.videoWidth > 0)`)
	s.checkRoom("show", `{"viewers":0,"audience":0}`)
	s.Click(".show-details")
	s.tab("/play/show?mode=hls#token=watch-key").Until(harness.PlaysHLS)
	s.WaitText(".hls-viewers", "1 viewer by HLS")
	s.checkRoom("show", `{"viewers":0,"audience":1}`)
	s.Run(`q('.hls-viewers').scrollIntoView({block: 'center'})`, nil)
	s.audit("details-hls")
}

func TestE2EAdminTellsStreamKeysApart(t *testing.T) {
	s := openProxiedShow(t, `"public":true`)
	key := s.call("POST", "/v1/rooms/show/keys", `{"name":"Encoder"}`)
	harness.KeyedShow{URL: s.node.URL()}.Publish(t, "show/second", key.Secret, 160)
	s.Visit("/admin#token=owner-key")
	s.Click(`[data-room=show] .open-room`)
	s.choose("show", ".new-key")
	s.Until(`q('#key-name')?.value === 'Encoder 2'`)
	s.audit("new-key")
	s.Click("#key-create")
	s.Click("#ready-done")
	s.WaitText("main", "In use")
	for name, use := range map[string]string{"Encoder": "It is on air now", "Encoder 2": "No encoder uses it"} {
		s.Click(fmt.Sprintf(`.delete-item[aria-label$=%q]`, name))
		s.WaitText("#sure-detail", use)
		s.Click("#sure [value=no]")
	}
}

func TestE2EAdminFindsTitlesAndInvitesViewers(t *testing.T) {
	s := openProxiedShow(t, `"title":"Town hall"`)
	s.call("POST", "/v1/rooms", `{"name":"other"}`)
	s.Visit("/admin#token=owner-key")
	s.WaitText("#rooms", "other")
	s.set("#search", "town h")
	s.Until(`q('[data-room=show]') && !q('[data-room=other]')`)
	s.choose("show", ".invite")
	s.Until(`q('.invites [type=checkbox]')?.checked`)
}

func TestE2EAdminErasesUpToATime(t *testing.T) {
	s := openProxiedShow(t, `"hls":true,"dvr":{"keep":600}`)
	const spans = `(await (await fetch('/v1/rooms/show/dvr', {headers: {Authorization: 'Bearer owner-key'}})).json()).items`
	s.Visit("/admin#token=owner-key")
	s.Until(spans + `.some(({from, to}) => Date.parse(to) - Date.parse(from) > 8000)`)
	start := s.Number(`Date.parse(` + spans + `[0].from)`)
	s.Click(`[data-room=show] .open-room`)
	s.Click(".erase-dvr")
	s.WaitText("#erase-detail", "permanently erases")
	s.set("#erase-to", time.Now().Add(12*time.Hour).Format("2006-01-02T15:04:05"))
	s.WaitText("#erase-detail", "in the future")
	s.set("#erase-to", time.UnixMilli(int64(start)+5000).Format("2006-01-02T15:04:05"))
	s.WaitText("#erase-detail", "Later video stays.")
	s.audit("erase-before")
	s.Click("#erase-confirm")
	s.WaitText("#notice", "show now has no DVR video from before")
	if lost := s.Number(`Date.parse(`+spans+`[0].from)`) - start; lost < 1000 || lost > 7000 {
		t.Errorf("got %.0f ms erased, want about 5 s", lost)
	}
}

// TestE2EAdminFetchesWhatItShows logs the cost of an open page, and counts its requests.
func TestE2EAdminFetchesWhatItShows(t *testing.T) {
	dir := t.TempDir()
	for i := range 60 {
		fixture.SeedRecording(t, dir, "n1", i)
	}
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--record-dir", dir, "--node", "n1"}})
	for i := range 5000 {
		harness.Request(t, 201, "POST", node.URL+"/v1/rooms", fmt.Sprintf(`{"name":"r%04d"}`, i))
	}
	const window = 30 * time.Second
	load := func() float64 {
		before := node.CPU(t)
		harness.Pause(t, window)
		return 100 * (node.CPU(t) - before).Seconds() / window.Seconds()
	}
	proxy := startProxy(t, node.URL)
	p := openAdmin(t, proxy.URL+"/admin")
	p.Resize(1280, 800)
	p.WaitText("#room-figures", "5000")
	p.Run(`performance.setResourceTimingBufferSize(1e6), performance.clearResourceTimings()`, nil)
	open := load()
	rate := p.Number(`performance.getEntriesByType('resource').reduce((sum, e) => sum + e.transferSize, 0)`) / window.Seconds()
	p.Visit("/healthz")
	t.Logf("an open page: %.1f kB/s, and %.2f %% of a core on the node, against %.2f %% without it", rate/1000, open, load())
	if rate > 20_000 {
		t.Errorf("got %.0f bytes/s, want at most 20,000", rate)
	}

	p.Visit("/admin?view=nodes")
	p.WaitText(".node .state", "Up")
	proxy.take()
	p.Click("[data-view=recordings]")
	p.WaitText("#more-recordings", "")
	paths := slices.Compact(slices.Sorted(slices.Values(proxy.take())))
	if len(paths) > 5 {
		t.Errorf("got the requests %s, want at most 5 different ones", strings.Join(paths[:min(len(paths), 20)], ", "))
	}
	t.Log("the Recordings tab: ", paths)
	p.audit("all-recordings")
}

func TestE2EAdminSaysThatARevokedGuestCanReturn(t *testing.T) {
	s := openProxiedShow(t, `"hls":true`)
	link := func() string { return "/play/show#invite=" + s.call("POST", "/v1/rooms/show/invites", `{}`).Secret }
	guest := s.tab(link())
	guest.Until(harness.IsPlaying)
	s.Visit("/admin#token=owner-key")
	s.openDetails("show")
	s.Click(`.revoke[aria-label*="guest-"]`)
	s.confirm("can come back with the same invite")
	s.WaitText("#notice", "1 session ended. This guest can come back")
	guest.WaitText("#notice-title", "revoked")
	guest.Visit("/healthz")
	guest.Visit(link())
	guest.Until(harness.IsPlaying)
}

func TestE2EAdminRevokesAnEncoderByDeletingItsKey(t *testing.T) {
	s := openProxiedShow(t, `"hls":true`)
	key := s.call("POST", "/v1/rooms/show/keys", `{"name":"Van"}`)
	harness.KeyedShow{URL: s.node.URL()}.Publish(t, "show/second", key.Secret, 160)
	s.Visit("/admin#token=owner-key")
	s.openDetails("show")
	s.Click(`.revoke[aria-label$="Van"]`)
	s.confirm("Delete the stream key “Van”")
	s.Until(`!q('.revoke[aria-label$="Van"]')`)
}

func TestE2EAdminListsAnInviteThatAProxyDidNotConfirm(t *testing.T) {
	s := openProxiedShow(t, `"hls":true`)
	s.Visit("/admin#token=owner-key")
	s.choose("show", ".invite")
	s.proxy.intercept("POST", "/invites", func(w http.ResponseWriter, r *http.Request) {
		s.proxy.node.ServeHTTP(httptest.NewRecorder(), r)
		w.WriteHeader(http.StatusGatewayTimeout)
	})
	s.Click(".invites .primary")
	s.WaitText(".invites", "may have applied the change")
	s.WaitText(".invite-list", "Revoke")
}

func TestE2EAdminKeepsAPasswordOverAnotherTabsChange(t *testing.T) {
	s := openProxiedShow(t, `"hls":true`)
	s.Visit("/admin#token=owner-key")
	s.edit("show")
	s.set("#room-password", "open sesame")
	s.call("PATCH", "/v1/rooms/show", `{"public":true}`)
	s.Click("#room-save")
	s.WaitText("#room-problem", "with yours on top")
	s.save()
	s.checkRoom("show", `{"public":false,"protected":true}`)
}

func TestE2EAdminSaysThatAPublicRoomStaysOpen(t *testing.T) {
	s := openProxiedShow(t, `"public":true`)
	s.tab("/play/show#token=" + fixture.Mint(t, fixture.ClaimsWith("dora", "show", auth.Subscribe))).Until(harness.IsPlaying)
	s.Visit("/admin#token=owner-key")
	s.openDetails("show")
	s.Click(`.revoke[aria-label$="dora"]`)
	s.confirm("Anyone can watch this room")
	s.WaitText("#notice", "make the room private")
}
