//go:build e2e && linux

package pages_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// markup would add an element to a page that parsed it.
const markup = `<img src=x><b>bold</b>`

// A viewer with a key chats, shares and pauses. An anonymous viewer has no chat.
func TestE2EPlayer(t *testing.T) {
	s := startKeyedShow(t, "--public-rooms", "show")
	viewer := s.Open(s.URL + "/play/show#token=watch-key")
	viewer.Until(harness.IsPlaying)
	viewer.WaitText("#viewers", "1 watching")

	viewer.Click("#open-chat")
	viewer.Chat(markup)
	viewer.WaitText(".message.own", "You")
	viewer.Until(`!q('#messages img, #messages b')`)

	viewer.Click("#open-share")
	viewer.Until(fmt.Sprintf(`q('#share-link').value === '%[1]s/play/show' && q('#share-code').value.includes('src="%[1]s/embed/show"')`, s.URL))
	viewer.Until(`q('#share-note').checkVisibility() && q('#invite').hidden`)
	viewer.Click("#share-close")

	session := viewer.Report().Session
	viewer.Click("#pause")
	viewer.WaitText("#state", "Paused")
	viewer.Until(fmt.Sprintf(`(await (await fetch(%q)).json()).state === 'ended'`, session+"/status"))
	viewer.Until(`q('#still').checkVisibility() && q('#still').getContext('2d').getImageData(0, 0, 320, 180).data.some((value, i) => i % 4 < 3 && value > 128)`)
	viewer.Click("#resume")
	viewer.Until(harness.IsPlaying + ` && !q('#still').checkVisibility() && !q('#video').paused`)
	harness.CheckNoPageErrors(t, viewer.Page)

	viewer.Run(`sessionStorage.clear()`, nil)
	viewer.Visit(s.URL + "/play/show")
	viewer.Until(harness.IsPlaying)
	viewer.Click("#open-share")
	viewer.Until(`q('#share-dialog').open && ['#open-chat', '#chat', '#publications', '#share-note', '#invite'].every((id) => q(id).hidden)`)
	viewer.Until(harness.NoAPIRequest) // it would fail, and count towards the address's limit
}
