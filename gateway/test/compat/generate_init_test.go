//go:build e2e && linux && pin

package compat

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// opusRoom has DVR chunks with a WHIP publisher's own Opus.
const opusRoom = "dvr-of-opus"

func (g *generator) writeOpusDVR() {
	g.start(sealing, "--dvr-audio=original")
	g.addDVR(opusRoom)
	must(g.t, g.node.Stop())
}

func (g *generator) observeOpusDVR() dvrRoom {
	room := g.observeDVR(opusRoom)
	if !bytes.Contains(download(g.t, g.node.URL, room.Clip), []byte("Opus")) {
		g.t.Errorf("the clip of %s has no Opus", opusRoom)
	}
	return room
}

// startInitialized runs the node of sluice init. Its flags only fit it to this machine.
func (g *generator) startInitialized() {
	g.node = gatewaytest.StartBinary(g.t, gatewaytest.BinaryOptions{
		Command: []string{g.program}, Dir: filepath.Join(g.dir, initDir),
		Flags: []string{"--config=sluice.yaml", "--data=sluice-data", "--turn=off", "--rtmp=off", "--record-min-free=0"},
	})
}

// writeInitialized runs sluice init, and stores what a new user would: a meeting and a broadcast,
// with the requests of the admin page, and the broadcast's recording and DVR video.
func (g *generator) writeInitialized() {
	dir := filepath.Join(g.dir, initDir)
	must(g.t, os.Mkdir(dir, 0o700))
	run(g.t, dir, g.program, "init")
	operator := strings.TrimSpace(string(readFile(g.t, dir, "admin.txt")))
	g.write(dir, "keys.txt", string(slices.Concat(readFile(g.t, dir, "keys.txt"), readFile(g.t, g.dir, "keys"))))
	g.startInitialized()

	const form = `"title":"","public":false,"listed":false,"waiting_room":false,"record":"off","member_proof":"token"`
	g.call("POST", "/v1/rooms", operator, `{"name":"team",`+form+`}`)
	participants := g.call("POST", "/v1/rooms/team/invites", operator, `{"name":"Participants"}`)
	g.call("POST", "/v1/rooms", operator, `{"name":"show","wait":true,"hls":true,"guests":["subscribe"],"dvr":{"keep":86400},`+form+`}`)
	key := g.call("POST", "/v1/rooms/show/keys", operator, "{}")["secret"].(string)
	viewers := g.call("POST", "/v1/rooms/show/invites", operator, `{"name":"Viewers","grants":["subscribe"]}`)

	id := g.record("show")
	gatewaytest.Eventually(g.t, "show has a span", func() bool {
		return len(g.call("GET", "/v1/rooms/show/dvr", operator, "")["items"].([]any)) > 0
	})
	g.call("POST", "/v1/recordings/"+id+"/stop", operator, "")
	downloadRecording(g.t, g.node.URL, id)

	join := func(room string, invite object) request {
		return request{"POST", "/v1/rooms/" + room + "/join", "", fmt.Sprintf(`{"identity":"guest","invite":%q}`, invite["secret"])}
	}
	unchanged := func(path string) exchange {
		return exchange{path, request{"GET", path, operator, ""}, http.StatusOK, g.call("GET", path, operator, "")}
	}
	g.want.Init = &initContent{Recording: id, Guest: join("team", participants), Requests: []exchange{
		unchanged("/v1/rooms/team"), unchanged("/v1/rooms/team/invites"), unchanged("/v1/rooms/show/invites"),
		{"viewer's invite", join("show", viewers), http.StatusCreated, object{"grants": []any{"subscribe"}}},
		{"stream key", request{"POST", "/whip/show", key, "not SDP"}, http.StatusBadRequest, nil}, // offers are parsed after authorization
		{"no key", request{"GET", "/v1/rooms", "", ""}, http.StatusUnauthorized, nil},
	}}
	must(g.t, g.node.Stop())
}

// observeInitialized adds what the release plays from that node's data to g.want, and checks the rest against it.
func (g *generator) observeInitialized(release string) {
	g.dir = unpack(g.t, release)
	g.startInitialized()
	want := g.want.Init
	want.Frames = recordingtest.Decode(g.t, downloadRecording(g.t, g.node.URL, want.Recording))
	want.DVR = g.observeDVR("show")
	want.checkGuestMayPublish(g.t, g.node.URL)
	must(g.t, g.node.Stop())
}
