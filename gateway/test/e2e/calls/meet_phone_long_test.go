//go:build e2e && long && linux

package calls_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

func TestE2EMeetOnAPhone(t *testing.T) {
	r := startEncryptedRoom(t, `"e2ee":false`)
	p := r.open(r.node.URL + "/meet/secret?name=Ann&" + harness.TinyCamera)
	p.Resize(390, 844)
	p.Click("#lobby-microphone")
	p.Click("#join")
	p.WaitText("#refusal", "This room needs an invite or a password.")
	const actions = `[...document.querySelectorAll('button[id$=-microphone], button[id$=-camera]')].filter((b) => b.checkVisibility() && !b.ariaPressed)
		.map((b) => b.textContent.trim()).join() === 'Unmute,Stop camera'`
	p.Until(actions)
	p.Run(`void (q('#room').textContent = 'Weekly planning meeting of the product team')`, nil) // shown only after signing in
	p.CheckPhoneWidth(t)
	p.SaveScreenshot("meet-lobby")
	p.Fill("#token", "owner-key")
	p.Click("#join")
	p.Until(isInCall + ` && sluice.call.session && ` + actions)
	const aboveTiles = `.getBoundingClientRect().bottom <= q('#tiles').getBoundingClientRect().top`
	p.Until(`!q('#alone').hidden && q('#alone')` + aboveTiles)
	p.SaveScreenshot("meet-alone")

	bob := r.meet("Bob", harness.TinyCamera, "")
	bob.Until(isInCall)
	bob.Say("Notes: https://example.org/notes.")
	p.Choose("#record")
	p.Click("#record-start")
	p.WaitText("#recorded", "Recording")
	bob.Click("#hand")
	p.Until(`q('#toasts .card') && q('#toasts')` + aboveTiles)
	p.SaveScreenshot("meet-recording")
	p.Until(`q('#invite-others').offsetTop < q('#recorded').offsetTop + q('#recorded').offsetHeight`)
	p.CheckPhoneWidth(t)
	p.Click("#open-chat")
	p.Until(`q('.message-text a')?.href === 'https://example.org/notes'`)
	p.SaveScreenshot("meet-chat")
}
