//go:build e2e && linux && pin

package compat

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

var (
	releaseName   = flag.String("name", "", "name of the release to pin")
	releaseSource = flag.String("source", "", "absolute path of its source tree")
)

// TestPin writes the files of a new release, using only the release's own program.
func TestPin(t *testing.T) {
	if *releaseName == "" || !filepath.IsAbs(*releaseSource) {
		t.Fatal("-name and an absolute -source are required")
	}
	out := t.TempDir()
	g := &generator{t: t, program: filepath.Join(t.TempDir(), "sluice"), dir: t.TempDir()}
	run(t, *releaseSource, "go", "build", "-trimpath", "-buildvcs=false", "-o", g.program, ".")

	var accept atomic.Bool
	var received sync.Map
	receiveWebhooks(t, func(id, body string) int {
		if !accept.Load() {
			return http.StatusServiceUnavailable
		}
		received.LoadOrStore(id, body)
		return http.StatusNoContent
	})
	g.video, g.audio = recordingtest.Video(t, "H264", recordingtest.Small), recordingtest.Audio(t, "opus")
	g.remotes = serveRemotes(t)
	finished, interrupted, composed := g.writeData()
	g.want.Time = time.Now().UTC()
	var data bytes.Buffer
	archive := zip.NewWriter(&data)
	must(t, archive.AddFS(os.DirFS(g.dir)))
	must(t, archive.Close())
	g.write(out, "data.zip", data.String())

	accept.Store(true)
	g.dir = unpack(t, out)
	g.start(sealing)
	g.observe(finished, interrupted)
	g.observeComposed(composed)
	g.want.DVR = []dvrRoom{g.observeDVR("dvr-in-snapshot"), g.observeDVR("dvr-in-log"), g.observeDVR(encoderRoom), g.observeOpusDVR()}
	g.want.Deliveries = map[string]string{}
	for id, body := range received.Range {
		var event struct{ Time time.Time }
		must(t, json.Unmarshal([]byte(body.(string)), &event))
		if event.Time.Before(g.want.Time) {
			g.want.Deliveries[id.(string)] = body.(string)
		}
	}
	must(t, g.node.Stop())
	g.observeExports(out)
	g.observeRemotes(out)
	g.observeStore(out)
	g.observeInitialized(out)
	text, err := json.MarshalIndent(g.want, "", " ")
	must(t, err)
	g.write(out, "expected.json", string(text)+"\n")
	rejectLocalPaths(t, os.DirFS(out))
	if !t.Failed() {
		must(t, os.CopyFS(filepath.Join(releasesDir, *releaseName), os.DirFS(out))) // never overwrites
	}
}

// run runs a program in dir and returns its standard output.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// rejectLocalPaths fails if a file, or a file in an archive, names a directory of this machine.
func rejectLocalPaths(t *testing.T, files fs.FS) {
	t.Helper()
	local := append(strings.Fields(run(t, ".", "go", "env", "GOROOT", "GOMODCACHE")), *releaseSource, os.TempDir()+"/")
	must(t, fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := fs.ReadFile(files, name)
		if archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data))); err == nil {
			rejectLocalPaths(t, archive)
		}
		for _, path := range local {
			if bytes.Contains(data, []byte(path)) {
				t.Errorf("%s contains %s", name, path)
			}
		}
		return err
	}))
}

// generator drives the program of a release.
type generator struct {
	t            *testing.T
	program, dir string
	node         *gatewaytest.Binary
	video, audio *recordingtest.Clip
	remotes      *remoteServer
	want         expected
}

func (g *generator) write(dir, name, text string) {
	must(g.t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
}

// nodeFlags have relative paths, so that none of this machine's is stored.
var nodeFlags = []string{
	"--data=data", "--turn=off", "--auth-token-file=keys", "--auth-key-file=jwt-secret", "--record-min-free=0", "--record-ffmpeg=off",
	"--webhook-url=" + receiverURL, "--webhook-secret-file=webhook-secret", "--dial-allow=" + remoteAddress,
	"--rtmp=off", // rooms would have an RTMP URL only if port 1935 is free
}

// start runs a node in g.dir.
func (g *generator) start(flags ...string) {
	g.node = gatewaytest.StartBinary(g.t, gatewaytest.BinaryOptions{Command: []string{g.program}, Dir: g.dir, Flags: slices.Concat(nodeFlags, flags)})
}

// call sends a request that must succeed. URLs in the response are rewritten to publicURL.
func (g *generator) call(method, path, token, body string) (response object) {
	g.t.Helper()
	resp, text := request{method, path, token, body}.send(g.t, g.node.URL)
	if resp.StatusCode/100 != 2 {
		g.t.Fatalf("%s %s: got %d %s", method, path, resp.StatusCode, text)
	}
	if len(text) > 0 {
		must(g.t, json.Unmarshal(bytes.ReplaceAll(text, []byte(g.node.URL), []byte(publicURL)), &response))
	}
	return response
}

func (g *generator) expect(name string, status int, r request, response any) {
	g.want.Registry = append(g.want.Registry, exchange{name, r, status, response})
}

func (g *generator) backup() {
	_, file := request{"GET", "/v1/cluster/snapshot", adminKey, ""}.send(g.t, g.node.URL)
	g.write(g.dir, "backup.db", string(file))
}

// writeData fills g.dir, kills the node and returns the IDs of three recordings.
func (g *generator) writeData() (finished, interrupted, composed string) {
	g.write(g.dir, "keys", adminKey+" * admin,moderate,record,publish,subscribe\n"+streamKey+" * publish,subscribe\n")
	g.write(g.dir, "jwt-secret", "a-secret-for-compatibility-tests-only\n")
	g.write(g.dir, "webhook-secret", "whsec_Y29tcGF0aWJpbGl0eS10ZXN0cy1vbmx5\n")
	g.write(g.dir, "secret-key", "a-key-that-seals-compatibility-tests-only\n")

	// This is first because it can take longer than the 30 s after which a node ends an unused call.
	g.startWithBlockedExports()
	composed = g.compose()
	g.kill()

	g.writeStore()
	g.writeEncoderDVR()
	g.writeOpusDVR()
	g.writeInitialized()

	g.start(sealing)
	g.addVersion5("changes-in-snapshot")
	g.addVersion4("dvr-in-snapshot")
	g.addRoom("in-snapshot")
	g.addTables("tables-in-snapshot")
	g.addItems("items-in-snapshot")
	g.call("POST", "/v1/rooms", adminKey, `{"name":"deleted"}`)
	g.call("POST", "/v1/rooms", adminKey, `{"name":"changed","conflict":"replace","max_viewers":7,"max_publications":3,"history":9,"record":"auto"}`)
	g.call("POST", "/v1/rooms/changed/messages", adminKey, `{"text":"becomes a dead letter"}`)
	g.backup()
	must(g.t, g.node.Stop())

	// Restoring writes a snapshot without the thousands of entries that would trigger one.
	must(g.t, os.RemoveAll(filepath.Join(g.dir, "data", "registry")))
	run(g.t, g.dir, g.program, "cluster", "recover", "--data=data", "--snapshot=backup.db")
	g.start("--webhook-max-age=1ms")
	g.addRemotes("unsealed", false)
	must(g.t, g.node.Stop())

	g.start(sealing)
	g.addVersion5("changes-in-log")
	g.addVersion4("dvr-in-log")
	g.addRoom("in-log")
	g.addTables("tables-in-log")
	g.addItems("items-in-log")
	g.call("DELETE", "/v1/rooms/deleted", adminKey, "")
	g.call("PATCH", "/v1/rooms/changed", adminKey, `{"locked":true,"max_viewers":8}`)
	g.call("POST", "/v1/rooms/in-log/messages", adminKey, `{"text":"stays queued","body":{"a":[1]}}`)
	finished = g.record("finished")
	g.call("POST", "/v1/recordings/"+finished+"/stop", adminKey, "")
	downloadRecording(g.t, g.node.URL, finished)
	interrupted = g.record("interrupted")
	g.backup()
	g.kill()
	g.writeArchive()
	return finished, interrupted, composed
}

func (g *generator) kill() {
	must(g.t, g.node.Signal(syscall.SIGKILL))
	<-g.node.Done()
}

// addRoom creates a room, and a valid and a revoked credential of every kind.
func (g *generator) addRoom(room string) {
	api := "/v1/rooms/" + room
	g.call("POST", "/v1/rooms", adminKey, fmt.Sprintf(`{"name":%q,"password":"pw-123456","members":["member","member-revoked"],"wait":true}`, room))
	g.expect("password", 201, request{"POST", api + "/join", "", `{"identity":"new","password":"pw-123456"}`}, nil)
	g.expect("wrong password", 403, request{"POST", api + "/join", "", `{"identity":"new","password":"pw-654321"}`}, nil)
	g.expect("member name", 201, request{"POST", api + "/join", "", `{"identity":"member"}`}, nil)
	g.expect("anonymous offer", 401, request{"POST", "/whip/" + room, "", "not SDP"}, nil)
	for _, kind := range []string{"password", "member", "jwt", "key"} {
		token, ticket := g.join(room, kind, kind)
		name := room + ": " + kind + " token"
		g.expect(name+" chats", 201, request{"POST", api + "/messages", token, `{"text":"hi"}`}, object{"data": object{"identity": kind}})
		g.expect(name+" as a ticket", 200, request{"GET", ticket, "", ""}, nil)
		g.expect(name+" in another room", 403, request{"GET", "/v1/rooms/changed/messages", token, ""}, nil)
		// Offers are parsed after authorization, so 400 or 422 shows that the grant is there.
		g.expect(name+" may play", 422, request{"POST", "/whep/" + room, token, "not SDP"}, nil)
		if publish := (request{"POST", "/whip/" + room + "/" + kind, token, "not SDP"}); kind == "jwt" {
			g.expect(name+" may not publish", 403, publish, nil)
		} else {
			g.expect(name+" may publish", 400, publish, nil)
		}
		if kind == "password" || kind == "member" {
			g.expect(name+" is renewed", 201, request{"POST", api + "/join", token, "{}"}, object{"identity": kind})
		}

		token, ticket = g.join(room, kind, kind+"-revoked")
		status, revocation := http.StatusForbidden, fmt.Sprintf(`{"identity":"%s-revoked","room":%q}`, kind, room)
		if kind == "password" || kind == "key" {
			var claims jwt.RegisteredClaims
			_, _, err := jwt.NewParser().ParseUnverified(token, &claims)
			must(g.t, err)
			status, revocation = http.StatusUnauthorized, fmt.Sprintf(`{"token_id":%q}`, claims.ID)
		}
		g.call("POST", "/v1/revocations", adminKey, revocation)
		g.expect(name+" is revoked", status, request{"GET", api + "/messages", token, ""}, nil)
		g.expect(name+" is revoked as a ticket", status, request{"GET", ticket, "", ""}, nil)
	}
}

// join returns a room token and the path of the events with its ticket.
func (g *generator) join(room, kind, identity string) (token, ticket string) {
	var password, parent string
	switch kind {
	case "password":
		password = "pw-123456"
	case "key":
		parent = streamKey
	case "jwt":
		parent = run(g.t, g.dir, g.program, "token", "--key-file=jwt-secret", "--room="+room, "--subscribe", "--identity="+identity)
		status := http.StatusOK
		if identity != kind {
			status = http.StatusForbidden
		}
		g.expect(room+": JWT of "+identity, status, request{"GET", "/v1/rooms/" + room + "/messages", parent, ""}, nil)
	}
	joined := g.call("POST", "/v1/rooms/"+room+"/join", parent, fmt.Sprintf(`{"identity":%q,"password":%q}`, identity, password))
	return joined["token"].(string), strings.TrimPrefix(joined["events"].(string), publicURL)
}

func (g *generator) publish(room string) {
	publish(g.t, g.node.URL, room, g.video, g.audio)
}

// record publishes to a room and returns the ID of a running recording with media on disk.
func (g *generator) record(room string) string {
	g.publish(room)
	return g.startRecording(room, "{}")
}

// startRecording records a live room, and returns the recording's ID once it has media on disk.
func (g *generator) startRecording(room, options string) string {
	id := g.call("POST", "/v1/rooms/"+room+"/recordings", adminKey, options)["id"].(string)
	gatewaytest.Eventually(g.t, "media is recorded", func() bool {
		return g.call("GET", "/v1/recordings/"+id, adminKey, "")["duration_ms"].(float64) >= 1500
	})
	return id
}

// observe completes g.want from a node that has reopened the data, and checks it against that node.
func (g *generator) observe(finished, interrupted string) {
	get := func(path string) exchange {
		return exchange{path, request{"GET", path, adminKey, ""}, http.StatusOK, g.call("GET", path, adminKey, "")}
	}
	g.want.Frames = map[string][]int{}
	for _, id := range []string{finished, interrupted} {
		g.want.Frames[id] = recordingtest.Decode(g.t, downloadRecording(g.t, g.node.URL, id))
	}
	whole, recovered := get("/v1/recordings/"+finished), get("/v1/recordings/"+interrupted)
	// A later version may sign new URLs differently, and lay out a recovered file differently.
	part := whole.Response.(object)["parts"].([]any)[0].(object)
	signed := strings.TrimPrefix(part["url"].(string), publicURL)
	delete(part, "url")
	delete(part, "thumbnail_url")
	maps.DeleteFunc(recovered.Response.(object), func(name string, _ any) bool {
		return !slices.Contains([]string{"id", "room", "state", "cause", "complete", "started", "duration_ms"}, name)
	})
	g.want.Files = append(g.want.Files, []exchange{
		whole, recovered, get("/v1/webhooks/dead"),
		{"signed URL", request{"GET", signed, "", ""}, http.StatusOK, nil},
		{"signed URL of another recording", request{"GET", strings.Replace(signed, finished, interrupted, 1), "", ""}, http.StatusUnauthorized, nil},
	}...)
	lists := []exchange{get("/v1/rooms"), get("/v1/revocations"), get("/v1/streams")}
	for _, room := range lists[0].Response.(object)["items"].([]any) {
		delete(room.(object), "warnings") // they depend on whether the machine has ffmpeg
	}
	replay(g.t, g.node.URL, slices.Concat(g.want.Files, g.want.Registry))
	g.want.Registry = append(lists, g.want.Registry...)
	gatewaytest.Eventually(g.t, "the outbox is empty", func() bool {
		return g.call("GET", "/v1/webhooks", adminKey, "")["items"].([]any)[0].(object)["backlog"] == 0.0
	})
}
