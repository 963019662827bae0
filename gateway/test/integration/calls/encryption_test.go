//go:build e2e

package calls_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// startEncryptionFixture returns a fixture whose room has no password, which is slow to hash.
func startEncryptionFixture(t *testing.T, room string) fixture.Room {
	t.Helper()
	b := fixture.Room{T: t, Node: fixture.Start(t, fixture.WithKeys(t), fixture.WithRecording)}
	b.Node.CreateRoom(t, "all-admin-key", room)
	return b
}

func TestEncryptionExcludesSettings(t *testing.T) {
	t.Parallel()
	b := startEncryptionFixture(t, `{"name":"demo"}`)
	for field, value := range map[string]string{"record": `"auto"`, "transcode": `"auto"`, "hls": "true", "mix": "{}"} {
		refuse := func(method, path, body string) {
			t.Helper()
			if a := b.Call("room-encrypted", method, path, "all-admin-key", body); !strings.Contains(a.Body, "combined with "+field+",") {
				t.Errorf("%s %s: got %s, want %s named", method, body, a.Body, field)
			}
		}
		setting := fmt.Sprintf("%q:%s", field, value)
		refuse("POST", "/v1/rooms", `{"name":"other","e2ee":true,`+setting+`}`)
		b.Set(`{` + setting + `}`)
		refuse("PATCH", "/v1/rooms/demo", `{"e2ee":true}`)
		b.Set(fmt.Sprintf(`{"e2ee":true,%q:null}`, field))
		refuse("PATCH", "/v1/rooms/demo", `{`+setting+`}`)
		b.Set(`{"e2ee":false,` + setting + `}`)
		b.Set(fmt.Sprintf(`{%q:null}`, field))
	}
}

func TestEncryptedRoomIsNotDecoded(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := startEncryptionFixture(t, `{"name":"demo","e2ee":true}`)
		b.Call("room-encrypted", "POST", fixture.DemoRecordings, "record-key-1", `{}`)
		b.Publish("main", "publish-key", "")
		b.Call("room-encrypted", "POST", fixture.DemoRecordings, "record-key-1", `{}`)
		b.Call("room-encrypted", "POST", fixture.DemoRecordings, "record-key-1", `{"compose":"grid"}`)
		b.Call("room-encrypted", "GET", "/v1/rooms/demo/publications/main/thumbnail", "moderate-key", "")
		b.Call("room-encrypted", "GET", "/hls/demo/index.m3u8", "watch-key-1", "")
		b.Call("unauthorized", "GET", "/hls/demo/index.m3u8", "", "")
		b.Call("room-in-use", "PATCH", "/v1/rooms/demo", "all-admin-key", `{"e2ee":false}`)
		b.Set(`{"e2ee":true,"locked":true}`)
	})
}

func TestEncryptionDoesNotChangeInUse(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := startEncryptionFixture(t, `{"name":"demo"}`)
		refusal := func() string {
			return b.Call("room-in-use", "PATCH", "/v1/rooms/demo", "all-admin-key", `{"e2ee":true}`).Body
		}
		pub := b.Publish("main", "publish-key", "")
		if got := refusal(); !strings.Contains(got, "has a publisher") {
			t.Errorf("got %s, want the publisher as the cause", got)
		}
		started := fixture.Decode[fixture.RecordingJSON](t, b.Call("", "POST", fixture.DemoRecordings, "record-key-1", `{}`))
		gatewaytest.Eventually(t, "the recording is the cause", func() bool { return strings.Contains(refusal(), "being recorded") })
		b.Kick(pub.Session)
		refusal() // the recording waits for the publisher to return
		b.Call("", "POST", "/v1/recordings/"+started.ID+"/stop", "record-key-1", "")
		gatewaytest.Eventually(t, "the setting changes", func() bool {
			return fixture.ProblemName(t, b.Node.DoJSON(t, "PATCH", "/v1/rooms/demo", "all-admin-key", `{"e2ee":true}`)) == ""
		})
	})
}

func TestOffersLearnOfEncryption(t *testing.T) {
	t.Parallel()
	b := startEncryptionFixture(t, `{"name":"demo"}`)
	check := func(path, token string, direction webrtc.RTPTransceiverDirection, want string) {
		t.Helper()
		a := b.Node.Do(t, "POST", path, append(fixture.BearerOf(token), "Content-Type", "application/sdp"), fixture.Offer(t, direction))
		if got := a.Header.Get("Sluice-Encryption"); got != want {
			t.Errorf("%s with the token %q: got %q with status %d, want %q", path, token, got, a.StatusCode, want)
		}
	}
	check("/whep/demo", "watch-key-1", webrtc.RTPTransceiverDirectionRecvonly, "")
	b.Set(`{"e2ee":true}`)
	check("/whep/demo", "watch-key-1", webrtc.RTPTransceiverDirectionRecvonly, "sframe")
	check("/whip/demo", "publish-key", webrtc.RTPTransceiverDirectionSendonly, "sframe")
	check("/whep/demo", "", webrtc.RTPTransceiverDirectionRecvonly, "")
}
