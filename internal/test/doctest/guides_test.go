//go:build e2e && linux

package doctest

import (
	"encoding/json"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const demo = local + "/v1/rooms/demo"

// debianFFmpeg makes the rest of a script use the distribution's ffmpeg.
const debianFFmpeg = "PATH=" + systemPath + "\n"

func TestManualREADME(t *testing.T) {
	p := openPage(t, "README.md")
	p.skip("go test", "it would run this test")

	// The block runs in the checkout.
	// Only the caches of Go are shared, and sluice is not on PATH beforehand.
	goEnv, err := exec.Command("go", "env", "GOROOT", "GOCACHE", "GOMODCACHE", "GOFLAGS").Output()
	if err != nil {
		t.Fatal(err)
	}
	v := strings.Split(string(goEnv), "\n")
	p.env = append(p.env, "GOCACHE="+v[1], "GOMODCACHE="+v[2], "GOFLAGS="+v[3], "GOROOT="+v[0], "CHECKOUT="+gatewaytest.Root(t))
	node := p.node(`PATH=$GOROOT/bin:${PATH#*:}; export SLUICE_DATA=$HOME/data; go telemetry off; cd "$CHECKOUT"` + "\n" + p.take("sh", "go run"))

	publish := debianFFmpeg + p.take("sh", "ffmpeg")
	ffmpeg := p.spawn(publish)
	p.awaitLive(demo, "", "H264", "opus")
	p.offer(201, local+"/whep/demo", "")
	for _, path := range []string{"/publish/demo", "/play/demo", "/meet/demo", "/recordings/demo", "/admin"} {
		p.call(200, "GET", local+path, "", "")
	}
	ffmpeg.stop()
	node.stop()

	key := strings.Fields(p.serve("--public-rooms").output())[0]
	p.offer(401, local+"/whip/demo", "")
	p.spawn(strings.Replace(publish, "/demo", "/demo/"+key, 1))
	p.awaitLive(demo, key, "H264", "opus")
	p.offer(201, local+"/whep/demo", "")
}

func TestManualEncoders(t *testing.T) {
	p := openPage(t, "docs/encoders.md")
	p.sh("ffmpeg -f lavfi -i testsrc2=size=160x90:rate=30:duration=2 -f lavfi -i sine=duration=2 -c:v libx264 -c:a aac input.mp4")
	p.serve("--srt")
	rtmp, srt := p.take("sh", "rtmp://"), p.take("sh", "srt://")
	for _, c := range []struct{ command, room, rest, publication string }{
		{rtmp, "plain", "", "main"},
		{rtmp, "path", "/stage/key", "stage"},
		{rtmp, "query", "/stage?token=key", "stage"},
		{srt, "srt", "", "main"},
	} {
		ffmpeg, room := p.spawn(debianFFmpeg+strings.Replace(c.command, "demo", c.room+c.rest, 1)), local+"/v1/rooms/"+c.room
		p.awaitLive(room, "", "H264", "opus")
		p.awaitBody(room+"/publications", "", `"`+c.publication+`"`)
		ffmpeg.stop()
	}
}

func TestManualOBS(t *testing.T) {
	p := openPage(t, "docs/obs.md")
	key := strings.Fields(p.serve("name=OBS").output())[0]
	p.offer(201, local+"/whip/demo", key)
	p.offer(201, local+"/whip/demo/stage", key)
	p.offer(403, local+"/whip/other", key)
	p.offer(401, local+"/whip/demo", "")
}

func TestManualFFmpeg(t *testing.T) {
	p := openPage(t, "docs/ffmpeg.md")
	p.skip("/dev/video0", "it needs a camera and a microphone")
	// Like most files, input.mp4 has B-frames and AAC, so it cannot be sent as it is.
	p.sh(`cp "$TESTDATA/camera.py" .
		ffmpeg -f lavfi -i testsrc2=size=160x90:rate=30:duration=2 -f lavfi -i sine=duration=2 -c:v libx264 -c:a aac input.mp4
		ffmpeg -i input.mp4 -c:v libx264 -bf 0 -c:a copy ready.mp4`)
	camera := p.spawn("python3 camera.py")
	node := p.node("sluice")
	p.run("-muxers", "WHIP")
	p.run("ffprobe", regexp.QuoteMeta(p.take("text", "codec_name")))
	camera.await("listening", blockTimeout)

	// Each command gets its own room, and must outlast the two seconds of its file.
	publishers := map[string]*terminal{}
	for _, c := range []struct{ room, part string }{{"file", "-i input.mp4"}, {"copy", "-i ready.mp4"}, {"rtsp", "rtsp://"}, {"fifo", "-f fifo"}} {
		publishers[c.room] = p.spawn("url=${url/demo/" + c.room + "}\n" + p.take("sh", c.part))
	}
	for room, ffmpeg := range publishers {
		ffmpeg.await(`time=00:00:(0[4-9]|[1-5])`, testwait.HangGuard)
		p.awaitLive(local+"/v1/rooms/"+room, "", "H264", "opus")
		ffmpeg.stop()
	}
	publishers["file"].expect("Failed to dispose resource, ret=-5") // as the page says
	camera.stop()

	p.start("while sleep")
	p.awaitLive(demo, "", "H264", "opus")
	node.stop()
	p.node("sluice")
	p.awaitLive(demo, "", "H264", "opus")
}

func TestManualGStreamer(t *testing.T) {
	p := openPage(t, "docs/gstreamer.md")
	p.skip("whipclientsink", "Debian does not package gst-plugins-rs")
	p.skip("whepsrc", "Debian does not package gst-plugins-rs")
	p.serve("--media")

	vp8 := p.start("vp8enc")
	p.awaitLive(local+"/v1/rooms/vp8", "", "VP8")
	vp8.stop()
	p.start("x264enc")
	p.awaitLive(demo, "", "H264", "opus")

	p.save("python", "webrtcbin", "play.py")
	player := p.start("play.py")
	p.awaitBody(demo, "", `"viewers":1`)
	testwait.Eventually(t, "ten distinct decoded frames", func() bool {
		return p.value(`sleep 0.2; { md5sum frame-*.jpg || true; } 2>/dev/null | cut -c-32 | sort -u | sed -n '10s/.*/yes/p'`) == "yes"
	})
	player.signal(syscall.SIGINT)
	p.awaitBody(demo+"/sessions?state=ended", "", `"cause":"deleted"`)
}

func TestManualAccessSetups(t *testing.T) {
	p := openPage(t, "docs/access-setups.md")
	p.run("> admin.txt")
	node := p.serve("--auth-token-file")
	// loadedKey returns the key in a shell variable, once the node has reloaded its file.
	loadedKey := func(variable string) string {
		t.Helper()
		key := p.value("echo $" + variable)
		p.awaitBody(local+"/v1/me", key, "grants")
		return key
	}
	// join returns the room token of a guest who has the invite in a link.
	join := func(want int, link string) string {
		t.Helper()
		_, secret, _ := strings.Cut(strings.TrimSpace(link), "#invite=")
		var joined struct{ Token string }
		body := p.call(want, "POST", local+"/v1/rooms/team/join", "", `{"identity":"guest","invite":"`+secret+`"}`).body
		if err := json.Unmarshal([]byte(body), &joined); err != nil {
			t.Fatal(err)
		}
		return joined.Token
	}
	const notLive = 409 // the viewer is admitted, but the room has no publisher

	p.run("--public")
	encoder := loadedKey("stream_key")
	p.offer(201, local+"/whip/show", encoder)
	p.offer(401, local+"/whip/show", "")
	p.offer(notLive, local+"/whep/show", "")

	p.run("create lecture")
	p.run("/join")
	viewer := p.value("echo $viewer")
	p.offer(notLive, local+"/whep/lecture", viewer)
	p.offer(403, local+"/whip/lecture/bob", viewer)
	p.offer(401, local+"/whep/lecture", "")

	meet := regexp.MustCompile(`/meet/team#invite=\S+`).FindString(p.run("Weekly"))
	p.offer(201, local+"/whip/team/guest", join(201, meet))
	play := p.run("Press", `^http://127.0.0.1:8080/play/team#invite=`)
	press := join(201, play)
	p.offer(403, local+"/whip/team/press", press)
	p.run("invite revoke")
	p.offer(401, local+"/whep/team", press)
	join(403, play)

	p.run("moderator_key")
	moderator := loadedKey("moderator_key")
	p.call(201, "POST", local+"/v1/rooms/team/invites", moderator, `{}`)
	p.call(200, "PATCH", local+"/v1/rooms/team", moderator, `{"locked":true}`)
	p.call(403, "PATCH", local+"/v1/rooms/team", moderator, `{"public":true}`)

	p.run("--members")
	p.call(201, "POST", local+"/v1/rooms/board/join", p.value("echo $ann"), `{"identity":"ann"}`)
	p.call(403, "POST", local+"/v1/rooms/board/join", "", `{"identity":"ann","password":"battery staple"}`)

	// The page's warning about a node without authentication.
	node.stop()
	p.node("sluice")
	p.offer(401, local+"/whip/lecture", "")
	p.call(200, "PATCH", local+"/v1/rooms/lecture", "", `{"password":null}`)
	p.offer(201, local+"/whip/lecture", "")
}

func TestManualProduction(t *testing.T) {
	p := openPage(t, "docs/production.md")
	p.startCA()
	p.run("admin.txt")
	p.run("config check", `\bok\b`)
	p.examine(p.take("sh", "doctor --config"))
	p.serve("sluice --config")
	p.awaitBody(public+"/healthz", "", "")

	client := p.network.machine("client", "203.0.113.20")
	client.sh("cp " + p.dir + "/admin.txt .")
	client.sh(p.take("sh", "doctor https"), `ok +certificate`, `ok +udp +203.0.113.7:8189`, `ok +tcp`, `ok +turn`, `ok +media`)
	client.offer(401, public+"/whip/demo", "")
	client.call(200, "GET", "http://media.example.org/healthz", "", "")
	p.run("/metrics", `^ready\n`, `sluice_viewers_left \d`, `sluice_certificate_expiry_seconds\S* [1-9]`)
}

// examine runs a script with the host checks of sluice doctor. Their exit status also
// reflects the real host, such as its free disk space, so only the settings must pass.
func (m *machine) examine(script string) {
	m.t.Helper()
	doctor := m.spawn(script)
	doctor.wait()
	doctor.expect(`ok +config`, `ok +access`, `\d+ checks in`)
}

// TestManualUpgrading follows the procedures with one version. TestE2EClusterUpgrade in
// package gateway mixes two.
func TestManualUpgrading(t *testing.T) {
	p := openPage(t, "docs/upgrading.md")
	key := p.createKeys()
	p.sh(`echo 'auth-token-file: keys.txt' >sluice.yaml; mkdir new; ln -s "$(command -v sluice)" new/sluice`)
	const serve = "sluice --config sluice.yaml"
	node := p.node(serve)
	p.call(201, "POST", local+"/v1/rooms", key, `{"name":"before"}`)
	p.run("cluster/snapshot", `\bok\b`)

	node.stop()
	node = p.spawn(serve)
	p.run("--version", `(?m)sluice \S+`)
	p.call(200, "GET", local+"/v1/rooms/before", key, "")
	p.run("cluster status", `up +leader`)
	p.run("version_skew", `^0\n$`)
	p.call(201, "POST", local+"/v1/rooms", key, `{"name":"after"}`)

	node.stop()
	p.run("cluster recover", "Restored rooms: 1,")
	p.node(serve)
	p.call(200, "GET", local+"/v1/rooms/before", key, "")
	p.call(404, "GET", local+"/v1/rooms/after", key, "")
}
