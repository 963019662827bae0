//go:build e2e && long && linux

package pages_test

import (
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

const inMeeting = `q('#state').textContent.startsWith('In the meeting') && !q('#call').hidden`

// joinAsGuest enters the password in the lobby of the room "show".
func (p adminPage) joinAsGuest() {
	p.Click("#join")
	p.Until(`q('#password').checkVisibility()`)
	p.Fill("#password", "open sesame")
	p.Click("#join")
	p.Until(inMeeting)
}

const withGuests = `"password":"open sesame","guests":["publish","subscribe"]`

func TestE2ELobbySurvivesATimeout(t *testing.T) {
	s := openProxiedShow(t, withGuests)
	invite := s.call("POST", "/v1/rooms/show/invites", `{}`).Secret
	s.proxy.intercept("POST", "/join", s.proxy.stallBody)
	s.Visit("/meet/show?name=Ann&" + harness.TinyCamera + "#invite=" + invite)
	s.Until(`q('#preview').videoWidth > 0 && !document.body.innerText.includes('TimeoutError')`)
	s.Click("#join")
	s.Until(inMeeting)
}

func TestE2EAdminChecksAnUnconfirmedSave(t *testing.T) {
	s := openProxiedShow(t, withGuests)
	s.Visit("/admin#token=owner-key")
	s.edit("show")
	s.set("#room-max-viewers", "7")
	s.proxy.intercept("PATCH", "/v1/rooms/show", s.proxy.stallBody)
	s.save()
	s.WaitText("#notice", "Saved show.")
	s.checkRoom("show", `{"max_viewers":7}`)
}

func TestE2EMeetExplainsANameOfSpaces(t *testing.T) {
	s := openProxiedShow(t, withGuests)
	s.Visit("/meet/show?" + harness.NoMedia)
	s.Fill("#name", "   ")
	s.Click("#join")
	s.Until(`q('#name').validationMessage !== '' && document.activeElement === q('#name')`)
}

func TestE2EKickedViewerLearnsThatThePasswordStillWorks(t *testing.T) {
	s := openProxiedShow(t, withGuests)
	s.Visit("/play/show")
	s.WaitText("#token-form", "")
	s.SubmitToken("open sesame")
	s.Until(harness.IsPlaying)
	admin := s.tab("/admin#token=owner-key")
	admin.openDetails("show")
	admin.Until(`[...document.querySelectorAll('.sessions .line')].find((row) => row.innerText.includes('watches') && !row.innerText.includes('preview'))?.querySelector('.kick').click() ?? q('#sure').open`)
	admin.Click("#sure-yes")
	s.WaitText("#notice", "To come back, enter the password")
	s.SubmitToken("open sesame")
	s.Until(harness.IsPlaying)
}

func TestE2EParticipantReloadsInALockedRoom(t *testing.T) {
	s := openProxiedShow(t, withGuests+`,"hls":true,"dvr":{"keep":600}`)
	host := s.tab("/meet/show?name=Host&auto=1&" + harness.NoMedia + "#token=owner-key")
	host.Until(inMeeting)
	s.Visit("/meet/show?name=Ann&" + harness.TinyCamera)
	s.joinAsGuest()
	host.Until(`sluice.call.room.participants.length === 2`)
	host.Choose("#lock")
	host.Until(`q('#lock').ariaChecked === 'true'`)
	s.NavigateBy(`location.reload()`)
	host.Until(`sluice.call.room.participants.length === 1`)
	s.Click("#join")
	s.Until(`(q('#password').checkVisibility() && (q('#password').value = 'open sesame', q('#join').click()), ` + inMeeting + `)`)
	s.WaitText("#recorded", "Recording")

	stranger := s.tab("/meet/show?name=Ann&" + harness.NoMedia)
	stranger.Click("#join")
	stranger.Until(`q('#password').checkVisibility()`)
	stranger.Fill("#password", "open sesame")
	stranger.Click("#join")
	stranger.WaitText("#refusal", "locked")
}

func TestE2EPlayerRepeatsFailedRequests(t *testing.T) {
	for _, path := range []string{"/later-", "/hlsplayers-", "/events"} {
		t.Run(path[1:], func(t *testing.T) {
			s := openProxiedShow(t, `"title":"Town hall","public":true,"hls":true,"dvr":{"keep":600,"viewers":true}`)
			s.proxy.intercept("GET", path, badGateway)
			s.proxy.intercept("HEAD", path, badGateway)
			s.Visit("/play/show#token=owner-key")
			s.Until(`document.title.includes('Town hall')`)
			s.Click("#open-clip")
			s.Click("#clip-preview")
			s.Until(`sluice.session.state === 'playing' && q('#state').textContent === 'Replay' && !q('#open-chat').hidden`)
			if matching := slices.DeleteFunc(s.proxy.take(), func(request string) bool { return !strings.Contains(request, path) }); len(matching) < 2 {
				t.Errorf("got the requests %v, want a failed one and another", matching)
			}
		})
	}
}

func TestE2EPlayerAsksAgainForItsTitle(t *testing.T) {
	s := openProxiedShow(t, `"title":"Town hall"`)
	s.Visit("/embed/show#token=watch-key")
	s.Until(harness.IsPlaying) // from now on, no change of state causes another request
	s.Visit("/healthz")
	s.proxy.intercept("GET", "/info", badGateway)
	s.Visit("/embed/show#token=watch-key")
	s.Until(harness.IsPlaying + ` && document.title.includes('Town hall')`)
}

func TestE2EWallRecovers(t *testing.T) {
	s := openProxiedShow(t, `"public":true`)
	wall := wallPage{adminPage: s.adminPage}
	s.Visit("/wall?rooms=show")
	wall.waitPlaying("show")
	s.call("PATCH", "/v1/rooms/show", `{"public":false}`)
	s.WaitText("#token-form", "")
	s.call("PATCH", "/v1/rooms/show", `{"public":true}`)
	wall.waitPlaying("show")
}

func TestE2EWallTakesAPassword(t *testing.T) {
	s := openProxiedShow(t, withGuests)
	s.Visit("/wall?rooms=show")
	s.WaitText("#token-form", "")
	s.SubmitToken("it’s wrong")
	s.WaitText("#token-problem", "Wrong password")
	s.audit("wall-wrong-password")
	s.SubmitToken("open sesame")
	wallPage{adminPage: s.adminPage}.waitPlaying("show")
}

func TestE2EChatKeepsWhatIsTypedMeanwhile(t *testing.T) {
	s := openProxiedShow(t, withGuests)
	s.Visit("/play/show#token=owner-key")
	s.Click("#open-chat")
	typed := make(chan struct{})
	s.proxy.intercept("POST", "/messages", func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-typed:
			s.proxy.node.ServeHTTP(w, r)
		case <-r.Context().Done():
		}
	})
	s.Say("first")
	s.Fill("#text", "second")
	close(typed)
	s.WaitMessage("first")
	s.Until(`performance.getEntriesByType('resource').some((e) => e.name.endsWith('/messages'))`)
	s.proxy.intercept("POST", "/messages", badGateway)
	s.Click("#write button")
	s.WaitText("#write-problem", "Not sent")
	s.Until(`q('#text').value === 'second'`)
}

func TestE2EMeetSaysWhyARecordingEnded(t *testing.T) {
	dir := t.TempDir()
	keepsData := func(c *gateway.Config) {
		c.Data = dir
		c.RecordDir = filepath.Join(dir, "recordings")
	}
	s := openProxiedShow(t, `"title":"Team meeting"`, keepsData)
	s.Visit("/meet/show?name=Ann&auto=1&" + harness.NoMedia + "#token=owner-key")
	s.Until(inMeeting)
	s.Choose("#record")
	s.Click("#record-start")
	s.WaitText("#recorded", "Recording")
	s.Resize(375, 667)
	s.Until(`q('#room').textContent === 'Team meeting' && innerWidth === 375`)
	if cut := s.Number(`q('#room').scrollWidth - q('#room').clientWidth`); cut > 0 {
		t.Errorf("%.0f pixels of the title are cut off", cut)
	}
	s.audit("meet-recording")
	if err := s.node.Stop(); err != nil {
		t.Fatal(err)
	}
	next := startAdminNode(t, keepsData, fixture.WithRecording).URL()
	s.proxy.forwardTo(t, next)
	s.WaitText("#toasts", "because the node stopped")
	harness.KeyedShow{URL: next}.Publish(t, "show", "owner-key", 160)
	s.WaitText("#recorded", "Recording") // the node continues it in a new one
	s.Until(`!q('#toasts').innerText.includes('The recording is ready')`)
}

func TestE2EDialerExplainsCallsThatCannotRing(t *testing.T) {
	s := openProxiedShow(t, withGuests)
	ann := s.dialer("ann")
	dial := func(to, want string) {
		ann.Fill("#dial-to", to)
		ann.Click("#dial-call")
		ann.WaitText("#dial-note", want)
	}
	dial("ann", "You cannot call yourself.")
	dial("bob", "they see your call when they return")
	bob := s.dialer("bob")
	bob.WaitText("#contacts", "ann")
	bob.WaitText("#contacts", "Missed")
	bob.audit("call-missed")
	dial("Bob", "Did you mean “bob”")
	ann.Until(`!q('#contacts').textContent.includes('Bob')`)
	ann.audit("call-misspelled")
}

func TestE2EDuplicatedTabTakesOverOnce(t *testing.T) {
	for _, page := range []struct{ name, onAir, text string }{
		{"publish", `q('#state')?.textContent === 'On air'`, "Another tab is on air"},
		{"meet", `window.sluice?.call?.camera?.state === 'connected'`, "continues in another tab"},
	} {
		t.Run(page.name, func(t *testing.T) {
			s := openProxiedShow(t, withGuests)
			invite := s.call("POST", "/v1/rooms/show/invites", `{}`).Secret
			s.Visit("/" + page.name + "/show?name=Ann&auto=1&publication=second&" + harness.TinyCamera + "#invite=" + invite)
			s.Until(page.onAir)
			var storage string
			s.Run(`JSON.stringify(sessionStorage)`, &storage)
			duplicate := s.tab("/healthz")
			duplicate.Run(`void Object.assign(sessionStorage, `+storage+`)`, nil)
			duplicate.Visit(s.URL)
			s.WaitText("body", page.text)
			duplicate.Until(page.onAir)
		})
	}
}

func TestE2EMeetNamesAMissingGrant(t *testing.T) {
	s := openProxiedShow(t, withGuests)
	s.Visit("/meet/show?name=Ann&" + harness.NoMedia + "#token=" + fixture.Mint(t, fixture.ClaimsWith("ann", "show", auth.Record)))
	s.Click("#join")
	s.WaitText("#refusal", "Your token does not allow you to join.")
}

func TestE2EDialerRingsAgainAfterAFailedAnswer(t *testing.T) {
	s := openProxiedShow(t, withGuests)
	ann := s.dialer("ann")
	bob := s.dialer("bob")
	ann.Fill("#dial-to", "bob")
	ann.Click("#dial-call")
	s.proxy.intercept("POST", "/accept", badGateway)
	bob.Click("#ring-accept")
	bob.WaitText("#dial-note", "502")
	bob.Click("#ring-accept")
	ann.WaitText("#state", "In the call")
}

// dialer opens /call in a tab, and waits until the user is online.
func (s proxiedShow) dialer(identity string) adminPage {
	p := s.tab("/call?" + harness.NoMedia + "#token=" + fixture.Mint(s.t, fixture.ClaimsWith(identity, "*", auth.Call)))
	p.WaitText("#dial-identity", identity)
	p.WaitText("#state", "Online")
	return p
}

func TestE2EInviteToAWaitingRoomSaysSo(t *testing.T) {
	s := openProxiedShow(t, withGuests+`,"waiting_room":true`)
	invite := s.call("POST", "/v1/rooms/show/invites", `{}`).Secret
	for _, page := range []string{"play", "embed", "publish"} {
		s.Visit("/" + page + "/show?auto=1&publication=second&" + harness.TinyCamera + "#invite=" + invite)
		s.WaitText("body", "This room has a waiting room.")
	}
	s.Visit("/embed/show#invite=" + invite)
	s.WaitText("#notice", "waiting room")
	s.call("PATCH", "/v1/rooms/show", `{"waiting_room":false}`)
	s.Click("#again")
	s.Until(harness.IsPlaying)
}

func TestE2EPublishShowsThatThePastIsStored(t *testing.T) {
	s := openProxiedShow(t, `"hls":true,"dvr":{"keep":600}`)
	s.Visit("/publish/show?auto=1&publication=second&" + harness.TinyCamera + "#token=" + fixture.Mint(t, fixture.ClaimsWith("ann", "show", auth.Publish)))
	s.WaitText("#recording", "Recording")
}
