//go:build e2e && linux && pin

package compat

import (
	"fmt"
	"net/http"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// sealing is the flag with which a node encrypts the sources and destinations that it stores.
const sealing = "--secret-key-file=secret-key"

// addItems stores what needs registry version 3: the newer room settings, stream keys, sources
// and destinations. It also stores the removal of a participant, which is as new.
func (g *generator) addItems(room string) {
	g.call("POST", "/v1/rooms", adminKey, fmt.Sprintf(
		`{"name":%q,"public":true,"listed":true,"title":"Town hall <ü>","poster":"https://example.org/hall.jpg","rtsp":true,"latency":"smooth"}`, room))
	g.addStreamKeys(room)
	g.addRemotes(room+"-sealed", true)
	g.addRemoval(room + "-lobby")
}

// addStreamKeys creates a valid and a deleted stream key.
func (g *generator) addStreamKeys(room string) {
	api := "/v1/rooms/" + room + "/keys"
	kept, deleted := g.call("POST", api, adminKey, `{"name":"Stage"}`), g.call("POST", api, adminKey, "{}")
	g.call("DELETE", api+"/"+deleted["id"].(string), adminKey, "")
	secret := kept["secret"].(string)
	g.expect(room+": stream key", 400, request{"POST", "/whip/" + room, secret, "not SDP"}, nil)
	g.expect(room+": stream key in another room", 403, request{"POST", "/whip/in-snapshot", secret, "not SDP"}, nil)
	g.expect(room+": stream key lists keys", 403, request{"GET", api, secret, ""}, nil)
	g.expect(room+": deleted stream key", 401, request{"POST", "/whip/" + room, deleted["secret"].(string), "not SDP"}, nil)
	g.expectUnchanged(api, adminKey)
}

// addRemotes creates a room with a source and a destination of each protocol. Only those of WHEP
// and WHIP connect. sealed is whether the running node has a secret key.
func (g *generator) addRemotes(room string, sealed bool) {
	api := "/v1/rooms/" + room
	g.call("POST", "/v1/rooms", adminKey, fmt.Sprintf(`{"name":%q}`, room))
	for _, r := range []struct{ item, scheme, path, options string }{
		{"sources/whep", "http", "/" + room + "/whep?a=1", ""},
		{"sources/rtsp", "rtsp", "/stream1", `,"on_demand":true`},
		{"destinations/whip", "http", "/" + room + "/whip?b=2", `,"publication":"main"`},
		{"destinations/rtmp", "rtmp", "/live", `,"enabled":false`},
		{"destinations/srt", "srt", "?streamid=show", `,"enabled":false`},
	} {
		path, secret := api+"/"+r.item, "secret-of-"+room+"/"+r.item
		view := g.call("PUT", path, adminKey, fmt.Sprintf(`{"url":%q,"secret":%q%s}`, r.scheme+"://"+remoteAddress+r.path, secret, r.options))
		if view["sealed"] != sealed {
			g.t.Errorf("%s: got sealed %v, want %v", path, view["sealed"], sealed)
		}
		for _, status := range []string{"state", "cause", "detail", "node"} {
			delete(view, status)
		}
		g.expect(path, http.StatusOK, request{"GET", path, adminKey, ""}, view)
		if r.scheme == "http" {
			g.want.Remotes = append(g.want.Remotes, remote{room, r.path, secret})
		}
	}
	deleted := api + "/sources/deleted"
	g.call("PUT", deleted, adminKey, `{"url":"rtsp://`+remoteAddress+`/stream2","on_demand":true}`)
	g.call("DELETE", deleted, adminKey, "")
	g.expect(deleted, http.StatusNotFound, request{"GET", deleted, adminKey, ""}, nil)
}

// addRemoval removes a participant from a room with a waiting room, which also cancels the
// admission of its other token.
func (g *generator) addRemoval(room string) {
	api := "/v1/rooms/" + room
	g.call("POST", "/v1/rooms", adminKey, fmt.Sprintf(`{"name":%q,"waiting_room":true}`, room))
	admit := func(identity string) string {
		parent := run(g.t, g.dir, g.program, "token", "--key-file=jwt-secret", "--room="+room, "--subscribe", "--identity="+identity)
		return g.admit(room, identity, g.call("POST", api+"/join", parent, "{}")["ticket"].(string))
	}
	first, second := admit("removed"), admit("removed")
	g.expect(room+": another participant", 422, request{"POST", "/whep/" + room, admit("stays"), "not SDP"}, nil)

	req, err := http.NewRequestWithContext(g.t.Context(), "GET", g.node.URL+api+"/events?participant_key=compat-participant-key", nil)
	must(g.t, err)
	req.Header.Set("Authorization", "Bearer "+first)
	stream, err := http.DefaultClient.Do(req)
	must(g.t, err)
	defer stream.Body.Close()
	var participants []any
	gatewaytest.Eventually(g.t, "the participant is listed", func() bool {
		participants = g.call("GET", api+"/participants", adminKey, "")["items"].([]any)
		return len(participants) > 0
	})
	g.call("DELETE", api+"/participants/"+participants[0].(object)["participant"].(string), adminKey, "")
	g.expect(room+": other token of a removed participant", 403, request{"POST", "/whep/" + room, second, "not SDP"}, nil)
}

// observeRemotes checks g.want.Remotes against the release.
func (g *generator) observeRemotes(release string) {
	g.dir = unpack(g.t, release)
	g.remotes.authorizations.Clear()
	g.start(sealing)
	g.remotes.await(g.t, g.node.URL, g.want.Remotes)
	must(g.t, g.node.Stop())
}
