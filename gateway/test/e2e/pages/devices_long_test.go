//go:build e2e && long && linux

package pages_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

func TestE2EPagesShowWhatIsSentForMoreSeeds(t *testing.T) {
	for seed := range uint64(4) {
		checkRandomActions(t, 2+seed, 60)
	}
}

// onAir returns a page that sends its default devices.
func onAir(t *testing.T, kind sendingPage) studio {
	t.Helper()
	s := openStudio(t, kind)
	s.perform(kind.actions[0], 0)
	s.want("front/desk")
	return s
}

func TestE2EPublishStaysOnAirWhenACameraIsBusy(t *testing.T) {
	s := onAir(t, publishPage)
	s.perform(`rig.faults.back = 'NotReadableError'`, 0)
	s.Change("#camera", "back")
	s.WaitText("main", "Another program")
	s.perform(`(rig.repair(), press('#retry-media') || press('#retry-device'))`, 0)
	s.want("back/desk")
	s.WaitText("#stop", "Stop")
}

func TestE2EPublishKeepsItsSourceWhenAChangeFails(t *testing.T) {
	s := onAir(t, publishPage)
	s.perform(`rig.faults = {screen: 'NotAllowedError', back: 'NotReadableError'}`, 0)
	s.Click("[value=screen]")
	s.WaitText("#device-line", "No screen was chosen.")
	s.want("front/desk")
	s.audit("publish-no-screen")
	s.Change("#camera", "back")
	s.WaitText("#device-line", "The camera does not start.")
	s.want("front/desk")
}

func TestE2EPublishChangesItsFrameRate(t *testing.T) {
	s := onAir(t, publishPage)
	s.Change("#fps", "15")
	s.Until(`rig.fps() === 15 && __probe.connections.at(-1).getSenders().some((s) => s.getParameters().encodings[0].maxFramerate === 15)`)
	s.want("front/desk")
}

func TestE2EPublishIgnoresADoubleClick(t *testing.T) {
	s := openStudio(t, publishPage)
	s.Until(`!q('#start').disabled`)
	s.Run(`q('#start').dispatchEvent(new MouseEvent('click', {detail: 1}))`, nil)
	s.WaitText("#stop", "Stop")
	s.Run(`q('#stop').dispatchEvent(new MouseEvent('click', {detail: 2}))`, nil)
	s.want("front/desk")
}

func TestE2EPublishDoesNotWarnOfIntendedSources(t *testing.T) {
	for name, tt := range map[string]struct{ choice, sent, media string }{
		"sound only":   {`press('#source [value=none]')`, "/desk", harness.Inbound("audio", "packetsReceived") + " > 600"},
		"still screen": {`(press('[value=screen]'), pick('#microphone'))`, "screen/", harness.Inbound("video", "framesDecoded") + " > window.before + 12"},
	} {
		t.Run(name, func(t *testing.T) {
			s := openStudio(t, publishPage)
			s.perform(tt.choice, 3)
			s.Click("#start")
			s.want(tt.sent)
			s.perform(`rig.isStill = true`, 0)
			s.viewer.Run(`window.before = `+harness.Inbound("video", "framesDecoded"), nil)
			s.viewer.Until(tt.media)
			sessions := fmt.Sprint(s.call("GET", "/v1/rooms/studio/sessions", "")["items"].([]any))
			if s.Number(`Number(q('#trouble').checkVisibility())`) != 0 || strings.Contains(sessions, "advice:map") {
				t.Errorf("got a warning, or advice in %s", sessions)
			}
		})
	}
}

func TestE2EMeetKeepsDevicesOffAfterAReload(t *testing.T) {
	s := onAir(t, meetPage)
	s.Click("#switch-microphone")
	s.Click("#switch-camera")
	s.NavigateBy(`location.reload()`)
	s.Until(`rig.open().length > 0`)
	s.Click("#join")
	s.Until(`sluice.call?.camera?.state === 'connected'`)
	s.want("")
	s.Click("#switch-camera")
	s.want("front/")
}

func TestE2EMeetReleasesAStoppedCamera(t *testing.T) {
	s := onAir(t, meetPage)
	s.Click("#switch-camera")
	s.want("/desk")
}

func TestE2EMeetKeepsItsCameraWhenAChangeFails(t *testing.T) {
	s := onAir(t, meetPage)
	s.perform(`rig.faults.back = 'NotReadableError'`, 0)
	s.Choose("#open-devices")
	s.Change("#camera", "back")
	s.WaitText("#devices-words", "Another program")
	s.want("front/desk")
	s.audit("meet-busy-camera")
}

func TestE2EPagesExplainADeniedCamera(t *testing.T) {
	for name, kind := range map[string]sendingPage{"publish": publishPage, "lobby": meetPage} {
		t.Run(name, func(t *testing.T) {
			s := openStudio(t, kind)
			s.perform(`(rig.faults.front = 'NotAllowedError', rig.unplug('front'), press('#retry-media'))`, 0)
			s.WaitText("#notice-title", "The camera is not allowed.")
			s.audit(name + "-denied")
			s.perform(`(rig.repair(), press('#retry-media'))`, 0)
			s.agree()
			s.perform(kind.actions[0], 0)
			s.want("front/desk")
		})
	}
}

func TestE2EMicrophoneOpensWithoutAHangingCamera(t *testing.T) {
	s := onAir(t, meetPage)
	s.Click("#leave")
	s.perform(`rig.faults.front = 'hang'`, 0)
	s.Click("#rejoin")
	s.WaitText("#notice-title", "Waiting for the camera.")
	s.Click("#lobby-camera")
	s.Click("#join")
	s.want("/desk")
	s.perform(`rig.repair()`, 0)
	s.want("/desk")
	s.perform(`(rig.faults.desk = 'hang', rig.unplug('desk'), press('#switch-microphone'))`, 0)
	s.WaitText("#toasts", "Waiting for the microphone.")
}

func TestE2EPublishShowsAModeratorsMute(t *testing.T) {
	s := onAir(t, publishPage)
	s.call("PATCH", "/v1/rooms/studio/publications/main", `{"muted":{"audio":true}}`)
	s.WaitText("#trouble", "A moderator has muted your sound.")
	s.call("PATCH", "/v1/rooms/studio/publications/main", `{"muted":{"audio":false}}`)
	s.Until(`q('#trouble').hidden`)
}
