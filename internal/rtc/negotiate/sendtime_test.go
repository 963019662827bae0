package negotiate_test

import (
	"regexp"
	"strings"
	"testing"
)

// abs-send-time is accepted only where it is used: from a publisher whose only congestion
// feedback is REMB.
func TestSendTimeIsOnlyForREMB(t *testing.T) {
	without := func(offer, word string) string {
		return regexp.MustCompile(`(?m)^a=.*(`+word+`).*\n`).ReplaceAllString(offer, "")
	}
	offer := string(testdata(t, "offers/firefox-esr-153-whep-play.sdp"))
	if answer, _, _ := answerViewer(t, without(offer, "transport-cc")); strings.Contains(answer, "abs-send-time") {
		t.Errorf("a viewer got abs-send-time:\n%s", answer)
	}
	offer = strings.ReplaceAll(offer, "a=recvonly", "a=sendonly")
	for removed, want := range map[string]int{"nothing": 0, "transport-cc": 1, "transport-wide-cc": 1, "transport-cc|goog-remb": 0} {
		_, answer := ingest(t, without(offer, removed))
		if strings.Count(answer, "abs-send-time") != want {
			t.Errorf("without %s: want abs-send-time %d times in\n%s", removed, want, answer)
		}
		if strings.Contains(answer, "transport-wide-cc") != strings.Contains(answer, " transport-cc") {
			t.Errorf("without %s: want transport-wide numbers only with their feedback in\n%s", removed, answer)
		}
	}
}
