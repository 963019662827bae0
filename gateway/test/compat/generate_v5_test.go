//go:build e2e && linux && pin

package compat

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// encoderRoom has DVR chunks with an encoder's own frames.
const encoderRoom = "dvr-of-encoder"

// addVersion5 stores what needs registry version 5: changes of keep, the deletion of a room with
// DVR, and links to a recording.
func (g *generator) addVersion5(room string) {
	for _, name := range []string{room + "-lowered", room + "-off", room + "-deleted"} {
		g.call("POST", "/v1/rooms", adminKey, fmt.Sprintf(`{"name":%q,"hls":true,"dvr":{"keep":86400}}`, name))
	}
	g.call("PATCH", "/v1/rooms/"+room+"-lowered", adminKey, `{"dvr":{"keep":600}}`)
	g.call("PATCH", "/v1/rooms/"+room+"-off", adminKey, `{"dvr":null}`)
	g.call("DELETE", "/v1/rooms/"+room+"-deleted", adminKey, "")
	g.addLinks(room + "-linked")
}

// addLinks creates a valid and a revoked link to a finished recording.
func (g *generator) addLinks(room string) {
	id := g.record(room)
	api := "/v1/recordings/" + id
	g.call("POST", api+"/stop", adminKey, "")
	downloadRecording(g.t, g.node.URL, id)
	for _, status := range []int{http.StatusOK, http.StatusNotFound} {
		link := g.call("POST", api+"/links", adminKey, `{"name":"Guests <ü>"}`)
		open := request{"GET", api + "/shared", link["secret"].(string), ""}
		signed := g.call(open.Method, open.Path, open.Token, "")["parts"].([]any)[0].(object)["url"].(string)
		file := request{"GET", strings.TrimPrefix(signed, publicURL), "", ""}
		if status != http.StatusOK {
			g.call("DELETE", api+"/links/"+link["id"].(string), adminKey, "")
		}
		resp, _ := file.send(g.t, g.node.URL)
		g.want.Files = append(g.want.Files, exchange{room + ": link", open, status, nil}, exchange{room + ": file of a link", file, resp.StatusCode, nil})
	}
	list := request{"GET", api + "/links", adminKey, ""}
	g.want.Files = append(g.want.Files, exchange{list.Path, list, http.StatusOK, g.call(list.Method, list.Path, list.Token, "")})
}

// writeEncoderDVR stores H264 with B-frames, whose keyframes are further apart than the segments, and
// AAC. It then raises keep, which leaves a note beside the chunks.
func (g *generator) writeEncoderDVR() {
	g.start(sealing, "--rtmp=127.0.0.1:0")
	api := "/v1/rooms/" + encoderRoom
	g.call("POST", "/v1/rooms", adminKey, fmt.Sprintf(`{"name":%q,"hls":true,"dvr":{"keep":3600}}`, encoderRoom))
	address := g.call("GET", api, adminKey, "")["urls"].(object)["rtmp"].(string)
	recordingtest.FFmpeg(g.t, append(strings.Fields("-v error -re -f lavfi -i testsrc2=s=160x90:r=15 -re -f lavfi -i sine=r=48000 -t 20 "+
		"-c:v libx264 -b:v 40k -bf 3 -g 240 -sc_threshold 0 -rc-lookahead 4 -c:a aac -b:a 24k -f flv"), address+"/"+streamKey)...)
	gatewaytest.Eventually(g.t, encoderRoom+" has ended", func() bool { return !g.call("GET", api, adminKey, "")["live"].(bool) })
	g.call("PATCH", api, adminKey, `{"dvr":{"keep":86400}}`)
	must(g.t, g.node.Stop())
}

// writeArchive runs sluice backup on the data of the stopped node.
func (g *generator) writeArchive() {
	run(g.t, g.dir, g.program, slices.Concat([]string{"backup", "--output=" + archiveName, sealing}, nodeFlags)...)
}
