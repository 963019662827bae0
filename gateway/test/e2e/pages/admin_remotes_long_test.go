//go:build e2e && long && linux

package pages_test

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
)

func listenOnLoopback(t *testing.T) net.Listener {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestE2EAdminAddsACamera(t *testing.T) {
	cam := camera.Start(t, listenOnLoopback(t), camera.Config{User: "admin", Password: "p#ss@word"})
	p := openAdmin(t, startAdminNode(t, fixture.WithDialLoopback).URL()+"/admin?new=camera#token=owner-key")
	p.set("#camera-name", "yard")
	p.set("#camera-title", hostileText)
	p.set("#camera-url", strings.Replace(cam.URL, "rtsp", "ftp", 1))
	p.Click("#camera-connect")
	p.WaitText("#camera-problem", "scheme")
	p.set("#camera-url", strings.Replace(cam.URL, "://", "://admin:wr#ng@100%@", 1)) // the failed attempt has left the name free
	p.Until(fmt.Sprintf(`q('#camera-url').value === %q && q('#camera-user').value === 'admin' && q('#camera-password').value === 'wr#ng@100%%'`, cam.URL))
	p.Click("#camera-connect")
	p.WaitText("#camera-problem", "refused the user or password")
	p.audit("camera-refused")
	p.Click("#camera-keep")
	p.Click(".back")
	p.WaitText(".faults", "refused the user or password")
	p.audit("list-with-fault")

	p.Click(".open-room")
	p.Click("[data-items=sources] .edit-item")
	p.set("#camera-password", "p#ss@word")
	p.inspect("camera-edit")
	p.Click("#camera-connect")
	p.WaitText("#camera-heading", hostileText+" is connected")
	p.inspect("camera-ready")
	p.Type(keyEscape)
	p.WaitText(".room-summary .live", "Live")
	p.Until(`q('#camera-password').value === '' && !q('#camera-dialog sluice-player')`)
	p.checkRoom("yard", `{"public":false,"guests":["subscribe"]}`)

	p.Click("[data-items=sources] .edit-item")
	p.set("#camera-url", "127.0.0.2/other")
	p.Until(`q('#camera-password').placeholder === ''`)
	p.set("#camera-url", cam.URL+"2")
	p.Until(`q('#camera-password').placeholder === 'Unchanged'`)
	p.Click("#camera-connect")
	p.WaitText("#camera-heading", "is connected")
	p.Click("#camera-done")

	p.Click("[data-items=sources] .edit-item")
	p.set("#camera-password", "mistyped")
	p.Click("#camera-connect")
	p.WaitText("#camera-problem", "nothing was changed")
	p.inspect("camera-edit-refused")
	if got := p.call("GET", "/v1/rooms/yard/sources/main", ""); got["state"] != "live" {
		t.Errorf("got the source %v after a mistyped password, want it to stay live", got)
	}
	p.Click("#camera-force")
	p.WaitText("#camera-problem", "settings are saved. The camera refused the user or password")
	p.Click("#camera-cancel")

	p.Click(".share-invite")
	if link := p.CreateInvite("play"); !strings.Contains(link, "/play/yard#invite=") {
		t.Errorf("got the link %q, want one with an invite", link)
	}
	invite := p.call("GET", "/v1/rooms/yard/invites", "")["items"].([]any)[0].(map[string]any)
	if expires, err := time.Parse(time.RFC3339, fmt.Sprint(invite["expires"])); err != nil || expires.Before(time.Now().AddDate(0, 11, 0)) {
		t.Errorf("got the invite %v, want one for a year", invite)
	}
}

func TestE2EAdminWarnsOfDVROnDemand(t *testing.T) {
	cam := camera.Start(t, listenOnLoopback(t), camera.Config{})
	p := openAdmin(t, startAdminNode(t, fixture.WithDialLoopback).URL()+"/admin?new=camera#token=owner-key")
	p.set("#camera-url", cam.URL)
	p.Click("#camera-on-demand")
	p.Until(`q('#camera-on-demand').checked && q('#camera-gaps').hidden`)
	p.set("#camera-dvr", "7200")
	p.WaitText("#camera-gaps", "only while someone watches")
	p.inspect("camera-on-demand")
	p.Click("#camera-connect")
	p.Click("#camera-done")
	p.WaitText(".warnings", "DVR does not start")
	p.inspect("camera-on-demand-page")
}

// Canceling removes what the dialog has created, and nothing else.
func TestE2EAdminCancelsACamera(t *testing.T) {
	address := fmt.Sprintf("127.0.0.1:%d/missing", camera.StartGStreamer(t, 0, "audiotestsrc ! alawenc ! rtppcmapay name=pay0").Port)
	p := openAdmin(t, startAdminNode(t, fixture.WithDialLoopback).URL()+"/admin#token=owner-key")
	p.call("POST", "/v1/rooms", `{"name":"yard"}`)
	for _, room := range []string{"yard", ""} {
		p.Click("#new-camera")
		p.set("#camera-room", room)
		p.set("#camera-url", address)
		p.set("#camera-user", "admin")
		p.set("#camera-password", "p@ss:w/rd")
		p.Click("#camera-connect")
		p.Until(fmt.Sprintf(`q('#camera-shared').hidden === %t`, room == ""))
		p.WaitText("#camera-problem", "no stream at this path")
		p.Click("#camera-cancel")
		for path, want := range map[string]string{"/v1/rooms": "yard", "/v1/rooms/yard/sources": ""} {
			p.Until(fmt.Sprintf(`(await (await fetch(%q, {headers: {Authorization: 'Bearer owner-key'}})).json()).items.map((item) => item.name).join() === %q`, path, want))
		}
	}
	p.checkClean()
}

// The second camera of a room has its own certificate, connects on demand, and asks for the name of the first.
func TestE2EAdminTrustsACamera(t *testing.T) {
	certFile, keyFile := filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	fixture.WriteCertificate(t, certFile, keyFile, "camera")
	certificate, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	secure := camera.Start(t, tls.NewListener(listenOnLoopback(t), &tls.Config{Certificates: []tls.Certificate{certificate}}), camera.Config{})
	p := openAdmin(t, startAdminNode(t, fixture.WithDialLoopback).URL()+"/admin?room=yard#token=owner-key")
	p.WaitText("#no-room", "There is no room “yard”")
	p.call("POST", "/v1/rooms", `{"name":"yard"}`)
	p.call("PUT", "/v1/rooms/yard/sources/gate", `{"url":"`+camera.Start(t, listenOnLoopback(t), camera.Config{}).URL+`"}`)
	p.Click("[data-items=sources] .add")
	p.set("#camera-title", "Gate")
	p.set("#camera-url", strings.Replace(secure.URL, "rtsp:", "rtsps:", 1))
	p.Click("#camera-on-demand")
	p.Click("#camera-connect")
	p.WaitText("#camera-problem", "certificate is not trusted")
	p.Click("#camera-trust")
	p.audit("camera-trust")
	p.confirm(fmt.Sprintf("% X", sha256.Sum256(certificate.Certificate[0])))
	p.WaitText("#camera-heading", "gate-2 is connected")
	p.Click("#camera-done")
	p.Until(`q('.overview sluice-player')?.getAttribute('publication') === 'gate'`)
	p.Click(".open-wall")
	p.Until(`q('#wall-dialog').open && q('#wall-open').search === '?rooms=yard/gate,yard/gate-2'`)
	p.Click("#wall-all")
	p.Until(`q('#wall-share').disabled && q('#wall-open').ariaDisabled`)
}

// A preset's server is replaced by a second node, which refuses the first key and tells its own admin.
func TestE2EAdminEditsADestination(t *testing.T) {
	first := startAdminNode(t, fixture.WithDialLoopback).URL()
	second := startAdminNode(t, withEncoderPorts).URL() + "/admin?room=mirror#token=owner-key"
	p := openAdmin(t, second)
	server := p.call("POST", "/v1/rooms", `{"name":"mirror"}`)["urls"].(map[string]any)["rtmp"]
	key := p.call("POST", "/v1/rooms/mirror/keys", `{"name":"Relay"}`)["secret"]
	harness.KeyedShow{URL: first}.Publish(t, "show", "owner-key", 160)
	p.Visit(first + "/admin?room=show#token=owner-key")
	p.Click("[data-items=destinations] .add")
	p.audit("restream")
	for _, preset := range [][2]string{{"youtube", "youtube.com/live2"}, {"kick", "live-video.net/app"}, {"facebook", "facebook.com/rtmp"}, {"twitch", "live-video.net/app"}} {
		p.Click("[name=platform][value=" + preset[0] + "]")
		p.Until(fmt.Sprintf(`q('#restream-url').value.startsWith('rtmps://') && q('#restream-url').value.endsWith(%q)`, preset[1]))
	}
	p.set("#restream-url", fmt.Sprint(server))
	p.set("#restream-key", "wrong-key")
	p.Click("#restream-save")
	p.WaitText("[data-items=destinations] .name", "Twitch")
	p.WaitText("[data-items=destinations] .fault", "stream key")
	p.SaveScreenshot("restream-refused")
	p.Visit(second)
	p.WaitText(".refusal", "An encoder was refused")
	p.inspect("refused-encoder")

	p.Visit(first + "/admin?room=show")
	p.Click("[data-items=destinations] .edit-item")
	p.Until(`q('#restream-key').value === ''`)
	p.set("#restream-key", fmt.Sprint(key))
	p.Click("#restream-save")
	p.WaitText("[data-items=destinations] .state", "Sending")

	p.Visit(second)
	p.WaitText("[data-items=keys]", "In use")
	p.Until(`q('.refusal').hidden`)
	p.Click(".show-details")
	p.WaitText(".sessions .name", "Relay")
}
