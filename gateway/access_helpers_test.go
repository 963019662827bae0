package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// roomFixture drives the room "demo", which has a password and the member "chair".
type roomFixture struct {
	t *testing.T
	n node
}

const demoRoomJSON = `{"name":"demo","password":"pw-123456","members":["chair"],"wait":true}`

func startRoomFixture(t *testing.T, options ...func(*gateway.Config)) roomFixture {
	t.Helper()
	b := roomFixture{t, start(t, append([]func(*gateway.Config){withKeys(t)}, options...)...)}
	b.n.createRoom(t, "all-admin-key", demoRoomJSON)
	return b
}

// call sends a JSON request and requires the named problem, or success if problem is
// "".
func (b roomFixture) call(problem, method, path, token, body string) response {
	b.t.Helper()
	a := b.n.do(b.t, method, path, jsonHeaders(token), body)
	if got := problemName(b.t, a); got != problem {
		b.t.Fatalf("%s %.60s %s: got %d %.200s, want %q", method, path, body, a.StatusCode, a.Body, problem)
	}
	return a
}

func (b roomFixture) set(body string) response {
	b.t.Helper()
	return b.call("", "PATCH", "/v1/rooms/demo", "all-admin-key", body)
}

func (b roomFixture) join(token, body string) string {
	b.t.Helper()
	return b.n.join(b.t, "demo", token, body).Token
}

func (b roomFixture) refuseJoin(problem, token, body string) {
	b.t.Helper()
	b.call(problem, "POST", "/v1/rooms/demo/join", token, body)
}

func withPassword(identity string) string {
	return `{"identity":"` + identity + `","password":"pw-123456"}`
}

func (b roomFixture) guest(identity string) string {
	b.t.Helper()
	return b.join("", withPassword(identity))
}

type createdInvite struct {
	ID, Secret string
	URLs       map[string]string
}

func (i createdInvite) as(identity string) string {
	return fmt.Sprintf(`{"identity":%q,"invite":%q}`, identity, i.Secret)
}

func (b roomFixture) invite(body string) createdInvite {
	b.t.Helper()
	return decode[createdInvite](b.t, b.call("", "POST", "/v1/rooms/demo/invites", "admin-key-1", body))
}

// offer posts a valid offer that never connects, and returns the path of its session.
func (b roomFixture) offer(problem, path, token string, headers ...string) string {
	b.t.Helper()
	direction := webrtc.RTPTransceiverDirectionRecvonly
	if strings.HasPrefix(path, "/whip/") {
		direction = webrtc.RTPTransceiverDirectionSendonly
	}
	a := b.n.do(b.t, "POST", path, append(append(bearerOf(token), "Content-Type", "application/sdp"), headers...), offer(b.t, direction))
	if got := problemName(b.t, a); got != problem {
		b.t.Fatalf("POST %s: got %d %q, want %q", path, a.StatusCode, got, problem)
	}
	return pathOf(b.t, a.Header.Get("Location"))
}

type livePublication struct {
	Session, Identity string
	Live              bool
	Muted             struct{ Audio, Video bool }
}

// publish sends video, and returns the publication once it is live under the identity.
func (b roomFixture) publish(name, token, identity string) livePublication {
	b.t.Helper()
	return b.publishWith(name, gatewaytest.Way{Token: token}, identity)
}

func (b roomFixture) publishWith(name string, opts gatewaytest.Way, identity string) (pub livePublication) {
	b.t.Helper()
	gatewaytest.PublishClips(b.t, b.n.URL()+"/whip/demo/"+name, opts,
		&recordingtest.Sender{Clip: recordingtest.FakeVideo("H264", recordingtest.Small)})
	gatewaytest.Eventually(b.t, name+" is live", func() bool {
		pub = decode[livePublication](b.t, b.n.doJSON(b.t, "GET", "/v1/rooms/demo/publications/"+name, "all-admin-key", ""))
		return pub.Live && strings.HasPrefix(pub.Identity, identity)
	})
	return pub
}

func (b roomFixture) kick(session string) {
	b.t.Helper()
	b.call("", http.MethodDelete, "/v1/rooms/demo/sessions/"+strings.TrimPrefix(session, "/s/"), "moderate-key", "")
}

// wantCause requires that the session has ended with the cause, or is still running if
// cause is "".
func (b roomFixture) wantCause(session, cause string) {
	b.t.Helper()
	if got := b.n.causeOf(b.t, session); got != cause {
		b.t.Fatalf("the session has the cause %q, want %q", got, cause)
	}
}

func (b roomFixture) wantText(a response, texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		if !strings.Contains(a.Body, text) {
			b.t.Errorf("got %s, want %s in it", a.Body, text)
		}
	}
}
