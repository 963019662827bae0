//go:build e2e && linux

package pages_test

import (
	_ "embed"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

var (
	//go:embed testdata/rig.js
	rigScript string
	//go:embed testdata/viewer.js
	viewerScript string
)

// sendingPage describes a page that sends the user's devices.
type sendingPage struct {
	path string
	// shown is an expression for what the page says: "sent" as viewer.js describes it, and the "open" devices.
	shown   string
	actions []string // expressions for perform; the frequent ones are repeated
}

var publishPage = sendingPage{
	path: "/publish/studio?width=160&height=90&fps=10",
	shown: `((kind, isOff) => {
		const source = kind === 'camera' ? q('#camera').value || 'front' : kind;
		const picture = q('#placeholder').checkVisibility() || isOff('#mute-cam') ? '' : source;
		const microphone = q('#mute-mic').disabled ? '' : q('#microphone').value || 'desk';
		const isHiddenScreen = q('#notice-title').innerText === 'The screen is hidden.';
		return {
			sent: q('#state').innerText === 'On air' ? [picture + '/' + (isOff('#mute-mic') ? '' : microphone)] : [],
			open: [isHiddenScreen ? 'screen' : picture, microphone],
		};
	})(q('#source :checked').value, (button) => q(button).ariaPressed === 'true')`,
	actions: []string{
		`press('#start')`, `press('#start')`, `press('#start')`, `press('#stop')`, `press('#mute-mic')`, `press('#mute-cam')`,
		`press('[value=camera]')`, `press('[value=camera]')`, `press('[value=screen]')`, `press('#source [value=none]')`,
		`pick('#camera')`, `pick('#camera')`, `pick('#microphone')`, `pick('#fps')`, `press('#retry-media') || press('#retry-device')`,
	},
}

var meetPage = sendingPage{
	path: "/meet/studio?name=Ann&width=160&height=90&fps=10",
	shown: `((isInCall) => {
		const button = (name) => q((isInCall ? '#switch-' : '#lobby-') + name);
		const device = (name, standard) => button(name).dataset.on === 'true' && q('#over').hidden ? q('#' + name).value || standard : '';
		const [camera, microphone] = [device('camera', 'front'), device('microphone', 'desk')];
		const screen = isInCall && q('#share').dataset.on === 'true' ? 'screen' : '';
		const muted = q('#over').hidden && button('microphone').textContent.includes('Unmute') ? rig.open().find((id) => id === (q('#microphone').value || 'desk')) : '';
		const unless = (part, sent) => (q('#trouble').checkVisibility() && q('#trouble-title').innerText.includes('your ' + part) ? '/' : sent);
		const sent = [unless('camera', camera + '/' + microphone), unless('screen', screen + '/')];
		return {sent: isInCall ? sent.filter((one) => one !== '/') : [], open: [camera, microphone || muted, screen]};
	})(!q('#call').hidden)`,
	actions: []string{
		`press('#rejoin') || press('#join')`, `press('#rejoin') || press('#join')`, `press('#rejoin') || press('#join')`, `press('#leave')`,
		`press('#lobby-camera') || press('#switch-camera')`, `press('#lobby-microphone') || press('#switch-microphone')`,
		`press('#lobby-camera') || press('#switch-camera')`, `press('#share')`, `press('#share')`,
		`pick('#camera')`, `pick('#camera')`, `pick('#microphone')`, `press('#retry-media') || press('#retry-device') || press('#toasts button.secondary')`,
	},
}

// studio is a sending page with the devices of rig.js, and a viewer of its room.
type studio struct {
	adminPage
	kind   sendingPage
	viewer harness.Page
}

func openStudio(t *testing.T, kind sendingPage) studio {
	t.Helper()
	url := gatewaytest.Start(t, func(c *gateway.Config) { c.Adapt = "off" }).URL()
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	viewer := b.Open(url+"/", gatewaytest.PageOptions{Script: viewerScript, Light: true})
	viewer.Resize(320, 240)
	page := b.Open(url+kind.path, gatewaytest.PageOptions{Script: rigScript, Light: true})
	page.Resize(480, 400)
	s := studio{adminPage{harness.Page{Page: page}, t}, kind, harness.Page{Page: viewer}}
	s.Until(`rig.open().length === 2 && q('#camera [value=back]')`)
	return s
}

// perform evaluates an action. In it, press clicks a button if a user could, and pick chooses an option by a number.
func (s studio) perform(action string, number int) {
	s.Run(fmt.Sprintf(`void ((press, pick) => %s)(
		(selector) => q(selector)?.checkVisibility() && !q(selector).disabled && (q(selector).click(), true),
		(selector) => q('#over')?.hidden !== false && (q(selector).selectedIndex = %d %% q(selector).length, q(selector).dispatchEvent(new Event('change', {bubbles: true}))))`, action, number), nil)
}

// pageState is what a page shows, beside the devices that are really open.
type pageState struct {
	Sent, Open, ReallyOpen []string
	IsBusy                 bool
}

func (s studio) state() (state pageState) {
	s.Run(`{...`+s.kind.shown+`, reallyOpen: rig.open(), isBusy: rig.pending > 0}`, &state)
	state.Open = slices.DeleteFunc(state.Open, func(id string) bool { return id == "" })
	slices.Sort(state.Open)
	slices.Sort(state.Sent)
	return state
}

// received returns what the viewer sees and hears. In a call, a publication of neither is the same as none.
func (s studio) received() (all []string) {
	s.viewer.Run(`received('studio')`, &all)
	return slices.DeleteFunc(all, func(one string) bool { return one == "/" && s.kind.path == meetPage.path })
}

// agree waits until the page shows the open devices and what the viewer receives, which it returns.
func (s studio) agree() string {
	s.t.Helper()
	var state pageState
	var received []string
	deadline := time.Now().Add(harness.UIHangGuard)
	for agreed := 0; agreed < 4; agreed++ { // in a row, so that an action has had its effect
		harness.Pause(s.t, 40*time.Millisecond)
		state = s.state()
		received = s.received()
		isTrue := slices.Equal(state.Sent, received) && slices.Equal(state.Open, state.ReallyOpen)
		if isTrue && !state.IsBusy {
			continue
		}
		agreed = -1
		if time.Now().After(deadline) {
			var text string
			s.Run(`document.body.innerText`, &text)
			s.t.Fatalf("the page shows %+v, and the viewer receives %q\n%s", state, received, strings.Join(strings.Fields(text), " "))
		}
	}
	return strings.Join(received, " ")
}

// want requires that the page shows, and the viewer receives, these publications.
func (s studio) want(sent string) {
	s.t.Helper()
	s.Until(fmt.Sprintf(`%s.sent.sort().join(' ') === %q`, s.kind.shown, sent))
	if got := s.agree(); got != sent {
		s.t.Fatalf("got %q, want %q", got, sent)
	}
}

// randomFault returns an action that breaks or repairs something.
func randomFault(r *rand.Rand) string {
	device := []string{"front", "back", "desk", "headset", "screen"}[r.IntN(5)]
	switch r.IntN(8) {
	case 0:
		return fmt.Sprintf(`rig.unplug(%q)`, device)
	case 1:
		return fmt.Sprintf(`(rig.faults.request = %q)`, []string{"hang", "NetworkError"}[r.IntN(2)])
	case 2, 3, 4:
		return fmt.Sprintf(`(rig.faults.%s = %q)`, device, []string{"hang", "hang", "NotReadableError", "NotAllowedError", "NotFoundError"}[r.IntN(5)])
	}
	return `rig.repair()`
}

// checkRandomActions runs a seed on both pages.
func checkRandomActions(t *testing.T, seed uint64, steps int) {
	t.Helper()
	for name, kind := range map[string]sendingPage{"publish": publishPage, "meet": meetPage} {
		t.Run(fmt.Sprint(name, "-", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			s := openStudio(t, kind)
			s.perform(kind.actions[0], 0)
			for range steps {
				action := kind.actions[r.IntN(len(kind.actions))]
				if r.IntN(3) == 0 {
					action = randomFault(r) + ", " + action
				}
				t.Log(action)
				s.perform("("+action+")", r.IntN(60))
				t.Log("  received: ", s.agree())
			}
			s.perform(`rig.repair()`, 0)
			s.agree()
			s.checkClean()
		})
	}
}

func TestE2EPagesShowWhatIsSent(t *testing.T) { checkRandomActions(t, 1, 25) }
