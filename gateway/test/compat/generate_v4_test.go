//go:build e2e && linux && pin

package compat

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/simstore"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// addVersion4 stores what needs registry version 4: the newer room settings, an erasure, a
// fingerprint, the creators of a source and a mix, and the notice of a shared recording.
func (g *generator) addVersion4(room string) {
	g.call("POST", "/v1/rooms", adminKey, fmt.Sprintf(`{"name":"%s-settings","hls":true,"reconnect_window":45,"captions":"de"}`, room))
	source := "/v1/rooms/" + room + "-settings/sources/pinned"
	view := g.call("PUT", source, adminKey, fmt.Sprintf(`{"url":"rtsps://%s/stream","on_demand":true,"fingerprint":%q}`, remoteAddress, strings.Repeat("ab", 32)))
	g.expect(source, http.StatusOK, request{"GET", source, adminKey, ""}, object{"fingerprint": view["fingerprint"]})
	g.call("POST", "/v1/rooms", adminKey, fmt.Sprintf(`{"name":"%s-mix","mix":{"layout":"pip","height":180}}`, room))

	g.addDVR(room)
	id, participant := g.recordShared(room + "-shared")
	g.call("POST", "/v1/recordings/"+id+"/stop", adminKey, "")
	gatewaytest.Eventually(g.t, "the recording is shared", func() bool {
		return len(g.call("GET", "/v1/me/recordings", participant, "")["items"].([]any)) > 0
	})
	notices := g.call("GET", "/v1/me/recordings", participant, "")
	delete(notices["items"].([]any)[0].(object), "url") // it has the node's address
	g.expect(room+": notice", http.StatusOK, request{"GET", "/v1/me/recordings", participant, ""}, notices)
	path := "/v1/me/recordings/" + id
	signed := g.call("GET", path, participant, "")["parts"].([]any)[0].(object)["url"].(string)
	g.want.Files = append(g.want.Files,
		exchange{room + ": shared recording", request{"GET", path, participant, ""}, http.StatusOK, object{"recording": id}},
		exchange{room + ": its signed URL", request{"GET", strings.TrimPrefix(signed, publicURL), "", ""}, http.StatusOK, nil},
		exchange{room + ": another user", request{"GET", path, g.userToken("stranger"), ""}, http.StatusNotFound, nil},
	)
}

// addDVR creates a room with DVR, and waits until it has stored a segment. Its publisher stays, so
// the last chunk is closed if the node is stopped, and open if it is killed.
func (g *generator) addDVR(room string) {
	api := "/v1/rooms/" + room + "/dvr"
	g.call("POST", "/v1/rooms", adminKey, fmt.Sprintf(`{"name":%q,"hls":true,"dvr":{"keep":86400,"viewers":true}}`, room))
	g.call("DELETE", api, adminKey, "")
	g.publish(room)
	gatewaytest.Eventually(g.t, room+" has a span", func() bool { return len(g.call("GET", api, adminKey, "")["items"].([]any)) > 0 })
}

func (g *generator) userToken(identity string) string {
	return run(g.t, g.dir, g.program, "token", "--key-file=jwt-secret", "--room=*", "--publish", "--subscribe", "--identity="+identity)
}

// recordShared returns the ID of a running shared recording, and the token of its publisher.
func (g *generator) recordShared(room string) (id, participant string) {
	participant = g.userToken(room + "-ann")
	gatewaytest.PublishClips(g.t, g.node.URL+"/whip/"+room, gatewaytest.Way{Token: participant},
		&recordingtest.Sender{Clip: g.video}, &recordingtest.Sender{Clip: g.audio})
	gatewaytest.Eventually(g.t, room+" is live", func() bool { return g.call("GET", "/v1/rooms/"+room, adminKey, "")["live"].(bool) })
	return g.startRecording(room, `{"share":true}`), participant
}

// observeDVR returns what the running node serves of a room's DVR.
func (g *generator) observeDVR(room string) dvrRoom {
	path := "/v1/rooms/" + room + "/dvr"
	spans := g.call("GET", path, adminKey, "")["items"].([]any)
	for _, span := range spans {
		delete(span.(object), "open") // it depends on the time of the request
	}
	first := spans[0].(object)
	r := dvrRoom{
		Spans: exchange{path, request{"GET", path, adminKey, ""}, http.StatusOK, object{"items": spans}},
		Clip:  fmt.Sprintf("/dvr/%s/clip.mp4?from=%s&to=%s", room, first["from"], first["to"]),
	}
	r.Frames = countFrames(g.t, r.download(g.t, g.node.URL))
	return r
}

func (g *generator) startWithStore(s3 *simstore.Server) {
	g.start("--data="+storeNodeDir, "--record-store="+s3.URL+"/recordings", "--dvr-store="+s3.URL+"/dvr", "--record-region=us-east-1", "--record-backup=2s")
}

// writeStore runs a second node, which uploads DVR chunks and is killed during a recording. Its
// bucket is kept, and the video on its disk is not.
func (g *generator) writeStore() {
	s3 := startStore(g.t)
	g.startWithStore(s3)
	g.addDVR("uploaded")
	must(g.t, g.node.Stop())

	g.startWithStore(s3)
	id, _ := g.recordShared("lost")
	gatewaytest.Eventually(g.t, "the store has chunks", func() bool { return len(s3.Objects("spool-")) >= 3 && len(s3.Objects("uploaded")) >= 2 })
	g.kill()
	must(g.t, os.RemoveAll(filepath.Join(s3.Dir, ".sgwtmp"))) // the server's unfinished uploads
	g.want.Store = &storeContent{Lost: id}
	must(g.t, os.CopyFS(filepath.Join(g.dir, bucketDir), os.DirFS(s3.Dir)))
	for _, name := range []string{"recordings", "dvr", "webhooks.db"} {
		must(g.t, os.RemoveAll(filepath.Join(g.dir, storeNodeDir, name)))
	}
}

// observeStore adds what the release plays and recovers from its bucket to g.want.
func (g *generator) observeStore(release string) {
	g.dir = unpack(g.t, release)
	s3 := startStore(g.t)
	fillStore(g.t, s3, g.dir, g.want.Time)
	g.startWithStore(s3)
	g.want.Store.Frames = countFrames(g.t, g.want.Store.awaitRecovery(g.t, g.node.URL))
	g.want.Store.DVR = g.observeDVR("uploaded")
	must(g.t, g.node.Stop())
}
