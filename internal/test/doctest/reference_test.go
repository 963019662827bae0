//go:build e2e && long && linux

package doctest

import (
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"
	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// serveHTTPS runs a node at the URL public.
const serveHTTPS = "sluice --http 203.0.113.7:443 --tls-cert /etc/ssl/media.pem --tls-key /etc/ssl/media.key --auth-token-file keys.txt"

// useHTTPS makes later nodes serve the URL public, for blocks that show only the flags
// of their topic. It returns the operator's key, which is also in $TOKEN.
func (m *machine) useHTTPS() string {
	m.t.Helper()
	m.createCertificate()
	key := m.createKeys()
	m.sh(`TOKEN=$(cat admin.txt)
		export SLUICE_HTTP=203.0.113.7:443 SLUICE_TLS_CERT=/etc/ssl/media.pem SLUICE_TLS_KEY=/etc/ssl/media.key SLUICE_AUTH_TOKEN_FILE=keys.txt`)
	return key
}

// serveApplication stands in for the reader's own services, such as https://app.example.
func (m *machine) serveApplication(handler http.HandlerFunc) {
	m.t.Helper()
	cert, err := tls.LoadX509KeyPair(filepath.Join(m.etc, "ssl/media.pem"), filepath.Join(m.etc, "ssl/media.key"))
	if err != nil {
		m.t.Fatal(err)
	}
	server := &httptest.Server{Config: &http.Server{Handler: handler}, TLS: &tls.Config{Certificates: []tls.Certificate{cert}}}
	if err := m.ns.Do(func() (err error) {
		server.Listener, err = net.Listen("tcp", hosts["app.example"]+":443")
		return err
	}); err != nil {
		m.t.Fatal(err)
	}
	server.StartTLS()
	m.t.Cleanup(server.Close)
}

func TestManualAuthentication(t *testing.T) {
	p := openPage(t, "docs/authentication.md")
	p.createCertificate()
	// admits checks that the node accepts the token for its room and no other, and stops it.
	admits := func(node *terminal, token string) {
		t.Helper()
		p.offer(201, local+"/whip/studio", token)
		p.offer(403, local+"/whip/other", token)
		p.offer(401, local+"/whip/studio", "unknown-token")
		node.stop()
	}
	p.save("text", "# token", "keys.txt")
	admits(p.serve("--auth-token-file"), "Xk2v9fQm7T")
	const sign = "sluice token --key-file jwt-secret.txt --room studio --publish --identity "
	admits(p.serve("> jwt-secret.txt"), p.value(sign+"ann"))
	admits(p.serve("genpkey"), strings.TrimSpace(p.run("token --key-file jwt-private.pem")))
	admits(p.serve("month.jwt"), p.value("cat month.jwt"))

	provider := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	p.serveApplication(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: provider.Public(), KeyID: "1"}}})
	})
	token := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{
		"iss": "https://idp.example/", "aud": "sluice", "exp": time.Now().Add(time.Hour).Unix(), "rooms": "studio", "can": "publish",
	})
	token.Header["kid"] = "1"
	signed, err := token.SignedString(provider)
	if err != nil {
		t.Fatal(err)
	}
	admits(p.serve("--auth-jwks"), signed)

	node := p.serve("--auth-webhook")
	p.save("python", "serve_forever", "receiver.py")
	p.start("receiver.py")
	p.sh("until curl -s -o /dev/null http://127.0.0.1:8081; do sleep 0.1; done")
	admits(node, "ann-key-2026")

	p.node(serveHTTPS + " --auth-key-file jwt-secret.txt")
	ann, bob := p.value(sign+"ann"), p.value(sign+"bob")
	session := p.offer(201, public+"/whip/studio", ann)
	p.sh("TOKEN=operator-9f2c session=" + session + " NEWER=$(" + sign + "ann --ttl 2h)")
	if out := p.run("/refresh"); strings.Contains(out, "/problems/") {
		t.Errorf("got %s, want a refreshed session", out)
	}
	p.run(`"identity": "ann"`)
	p.offer(401, public+"/whip/studio", bob)
	p.sh(`ID=$(curl -fsS -H "Authorization: Bearer $TOKEN" ` + public + `/v1/revocations | jq -r '.items[] | select(.room == "studio").id')`)
	p.run("-X DELETE")
	p.offer(201, public+"/whip/studio/bob", bob)
	p.offer(401, public+"/whip/studio", ann)
}

func TestManualAccess(t *testing.T) {
	p := openPage(t, "docs/access.md")
	key := p.createKeys()
	p.sh("KEY=" + key)
	p.serve("--public-rooms")
	p.run("api()")
	p.run(`"public":true`, `"public":true`)
	p.offer(409, local+"/whep/live-1", "") // admitted, but nothing is live
	p.offer(401, local+"/whep/other", "")
	p.run("/join", `"grants":\["subscribe"\]`, `"token":"`)
	p.run("/invites", `#invite=`, `"items":\[\{[^]]*"Press"`)
	p.awaitBody(local+"/v1/rooms/team/invites", key, `"items":[]`)
	p.run("member_proof", `"member_proof":"token"`)
	p.call(403, "POST", local+"/v1/rooms/board/join", "", `{"identity":"chair","password":"correct horse"}`)
}

func TestManualRecording(t *testing.T) {
	p := openPage(t, "docs/recording.md")
	p.node("sluice --record-min-free 10MiB")
	p.publish(local, "demo", "any")
	p.run("recording verify")
	p.sh("ffprobe -v error -show_entries stream=codec_name:format=duration talk.mp4", "h264", "opus", `duration=[1-9]\d\.`)
}

func TestManualComposite(t *testing.T) {
	p := openPage(t, "docs/composite.md")
	p.node("sluice --record-min-free 10MiB")
	p.publish(local, "demo", "any")
	p.run("meeting.mp4")
	p.sh("ffprobe -v error -show_entries stream=codec_name:format=duration meeting.mp4", "h264", "aac", `duration=[1-9]\d\.`)
	p.run("recording compose", "speaker.mp4: 1280x720")
}

func TestManualEvents(t *testing.T) {
	p := openPage(t, "docs/events.md")
	key := p.useHTTPS()
	p.node("sluice")
	curl := p.start("curl -N")
	curl.await("event: snapshot", blockTimeout)
	p.call(201, "POST", public+"/v1/rooms/x/messages", key, `{"text":"hello"}`)
	curl.await(`"text":"hello"`, blockTimeout)
}

func TestManualWebhooks(t *testing.T) {
	p := openPage(t, "docs/webhooks.md")
	key := p.useHTTPS()
	p.sh(`export SLUICE_WEBHOOK_TRIES=1
		for name in a b; do echo "whsec_$(openssl rand -base64 32)" >/etc/sluice/$name-secrets; done`)
	var refuse atomic.Bool
	var accepted atomic.Int64
	p.serveApplication(func(w http.ResponseWriter, r *http.Request) {
		name := map[string]string{"app.example": "webhook", "a.example": "a", "b.example": "b"}[r.Host]
		if err := verifyWebhook(r, filepath.Join(p.etc, "sluice", name+"-secrets")); err != nil {
			t.Errorf("%s: %v", r.Host, err)
		}
		if refuse.Load() {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		accepted.Add(1)
	})
	awaitAccepted := func(want int64) {
		t.Helper()
		testwait.Eventually(t, fmt.Sprint(want, " accepted webhooks"), func() bool { return accepted.Load() == want })
	}

	node := p.serve("--webhook-endpoint-secrets")
	ping := p.take("sh", "webhooks/test")
	p.sh(ping)
	awaitAccepted(2)
	node.stop()
	p.serve("--webhook-secret-file")
	p.sh(ping)
	awaitAccepted(3)

	refuse.Store(true)
	for _, room := range []string{"x", "y"} {
		p.call(201, "POST", public+"/v1/rooms/"+room+"/messages", key, `{"text":"hello"}`)
		p.awaitBody(public+"/v1/webhooks/dead", key, `"room":"`+room+`"`)
	}
	refuse.Store(false)
	p.run("| jq", `"reason": "refused"`, `"type": "message"`)
	p.sh(`ID=$(curl -fsS -H "Authorization: Bearer $TOKEN" ` + public + `/v1/webhooks/dead | jq -r '.items[0].id')`)
	if out := p.run("/replay"); strings.Contains(out, "/problems/") {
		t.Errorf("got %s, want two replays", out)
	}
	awaitAccepted(5)
}

func verifyWebhook(r *http.Request, secretFile string) error {
	secret, err := os.ReadFile(secretFile)
	if err != nil {
		return err
	}
	webhook, err := standardwebhooks.NewWebhook(strings.TrimSpace(string(secret)))
	if err != nil {
		return err
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	return webhook.Verify(body, r.Header)
}

func TestManualData(t *testing.T) {
	p := openPage(t, "docs/data.md")
	key := p.useHTTPS()
	node := p.node("sluice --data lost")
	p.call(201, "POST", public+"/v1/rooms", key, `{"name":"kept"}`)
	p.run("cluster/snapshot")
	node.stop()
	p.run("cluster recover", "Restored rooms: 1,")
	p.node("sluice")
	p.call(200, "GET", public+"/v1/rooms/kept", key, "")
}

func TestManualCluster(t *testing.T) {
	p := openPage(t, "docs/cluster.md")
	p.run("cluster init")
	key, serve := p.value("cat admin.txt"), p.take("sh", "--bootstrap-expect")
	var nodes []*machine
	running := map[*machine]*terminal{}
	for _, name := range []string{"node1", "node2", "node3"} {
		m := p.network.machine(name, hosts[name])
		m.sh("cp " + p.dir + "/{ca.pem,keys.txt,admin.txt} .")
		nodes, running[m] = append(nodes, m), m.spawn(serve)
	}
	awaitVoters := func() {
		t.Helper()
		for _, m := range nodes {
			m.awaitReady()
			m.poll(local+"/v1/nodes", key, "three nodes that are up", func(body string) bool { return strings.Count(body, `"state":"up"`) == 3 })
			m.awaitBody(local+"/v1/cluster", key, `"voters":["node1","node2","node3"]`)
		}
	}
	awaitVoters()
	nodes[1].sh(p.take("sh", "cluster status"), `node1 +up`, `node2 +up`, `node3 +up`, `leader`)

	nodes[1].sh(p.take("sh", "cluster drain"))
	nodes[0].call(503, "GET", local+"/readyz", "", "")
	nodes[1].sh(p.take("sh", "cluster undrain"))
	awaitVoters()

	// The rolling upgrade and the rollback of docs/upgrading.md, which need this cluster.
	upgrading := &page{machine: nodes[0], name: "docs/upgrading.md", blocks: parseMarkdown(readFile(t, "docs/upgrading.md")).blocks}
	nodes[0].call(201, "POST", local+"/v1/rooms", key, `{"name":"before"}`)
	nodes[0].sh(`echo 'auth-token-file: keys.txt' >sluice.yaml; mkdir new; ln -s "$(command -v sluice)" new/sluice`)
	upgrading.run("cluster/snapshot")
	rejoined := upgrading.take("sh", "cluster status")
	for _, m := range nodes {
		running[m].stop()
		running[m] = m.spawn(serve)
		m.sh(rejoined)
		awaitVoters()
	}
	upgrading.run("version_skew", `^0\n$`)
	nodes[0].call(201, "POST", local+"/v1/rooms", key, `{"name":"after"}`)

	for _, m := range nodes {
		running[m].stop()
	}
	upgrading.run("cluster recover", "Restored rooms: 1,")
	nodes[0].node(serve)
	for _, m := range nodes[1:] {
		m.sh("mv sluice-data/registry registry.newer")
		m.spawn(serve)
	}
	awaitVoters()
	nodes[2].call(200, "GET", local+"/v1/rooms/before", key, "")
	nodes[2].call(404, "GET", local+"/v1/rooms/after", key, "")
}

func TestManualDoctor(t *testing.T) {
	p := openPage(t, "docs/doctor.md")
	p.skip("systemd-run", "it needs systemd and a container engine")
	p.createKeys()
	p.examine(p.take("sh", "doctor --http"))
	key := p.useHTTPS()
	p.node("sluice")
	session := p.offer(201, public+"/whip/demo", key)
	p.awaitBody(session+"/status", "", "no-ice")
	p.sh("session=" + session)
	p.run("/status", `"cause":"no-ice"`, `"advice":\{"title":"\w`)
	p.run("doctor https", `ok +certificate`, `ok +udp`, `ok +media`)
}

func TestManualCLI(t *testing.T) {
	p := openPage(t, "docs/cli.md")
	p.run("sluice --help", `rooms create`, `--tls-cert`)
	p.sh("cat sluice.1", `(?m)^\.TH`)
	p.node("sluice")
	p.run("rooms create", `#invite=`, `studio +no +0 +0 +- +auto`)
	p.run("--password-file")
	p.call(201, "POST", local+"/v1/rooms/studio/join", "", `{"identity":"bob","password":"`+p.value("cat password.txt")+`"}`)
	p.run("rooms delete", local+"/whip/studio")
	p.call(404, "GET", local+"/v1/rooms/studio", "", "")
	p.run("sluice health", `^healthy\nready\n$`)
}

func TestManualHTTPS(t *testing.T) {
	p := openPage(t, "docs/https.md")
	p.skip("setcap", "it changes an installed program")
	p.createKeys()
	p.createCertificate()
	const doctor = "sluice doctor --token-file admin.txt " + public
	node := p.serve("--tls-cert")
	p.sh(doctor, `ok +certificate`, `ok +media`)
	node.stop()

	p.startCA()
	node = p.serve("--acme-domains")
	p.awaitBody(public+"/healthz", "", "")
	node.stop()
	p.serve("--turn-tls")
	p.awaitBody(public+"/healthz", "", "")
	p.sh(doctor, `ok +udp +203.0.113.7:443`, `ok +tcp +203.0.113.7:443`, `ok +turn +turns:media.example.org:443`, `ok +media`)
}

func TestManualReverseProxy(t *testing.T) {
	p := openPage(t, "docs/reverse-proxy.md")
	p.createKeys()
	p.startCA()
	// The page's two addresses, on one machine.
	p.sh("ip address add 10.0.0.11/32 dev lo; ip address add 10.0.0.2/32 dev lo; ip route replace local 10.0.0.11 dev lo src 10.0.0.2 table local")
	p.save("haproxy", "send-proxy-v2", "haproxy.cfg")
	node := p.serve("--proxy-protocol")
	node.await("certificate not received", testwait.HangGuard) // the proxy is not running yet
	p.spawn("haproxy -f haproxy.cfg")
	p.sh("until curl -sk -o /dev/null " + public + " || [ $? = 35 ]; do sleep 0.1; done")
	node.signal(syscall.SIGHUP)
	p.awaitBody(public+"/healthz", "", "")
	p.run("sluice doctor", `ok +media`, `(?i)accept-post: application/sdp`, `/problems/not-found`)
}

// TestManualAdaptation runs its block outside the machine, where the simulcast publisher is.
func TestManualAdaptation(t *testing.T) {
	p := openPage(t, "docs/adaptation.md")
	node := gatewaytest.Start(t)
	gatewaytest.PublishLayers(t, node.URL(), "demo", &gatewaytest.Layer{RID: "h", Width: 1280, Height: 720}, &gatewaytest.Layer{RID: "l", Width: 320, Height: 180})
	get := func(url string) string {
		out, _ := exec.Command("curl", "-s", url).Output() // the caller polls
		return string(out)
	}
	testwait.Eventually(t, "two layers", func() bool { return strings.Count(get(node.URL()+"/v1/rooms/demo/publications"), `"active":true`) == 2 })
	session := gatewaytest.View(t, node.URL(), "demo", gatewaytest.Codecs()...).Session.Location()
	lines := strings.Split(strings.TrimSpace(p.take("sh", "/layer")), "\n")
	if len(lines) != 3 {
		t.Fatalf("got %d commands, want 3", len(lines))
	}
	for _, step := range []struct {
		line int
		rid  string
	}{{0, "l"}, {2, "h"}, {1, "l"}} {
		if out, err := exec.Command("bash", "-c", "session="+session+"; "+lines[step.line]).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", lines[step.line], err, out)
		}
		testwait.Eventually(t, "layer "+step.rid, func() bool { return strings.Contains(get(session+"/status"), `"layer":{"rid":"`+step.rid) })
	}
}

func TestManualPerformance(t *testing.T) {
	p := openPage(t, "docs/performance.md")
	p.skip("make bench", "it takes minutes on an idle machine")
	p.skip("sysctl", "it changes the host's kernel settings")
	p.node("sluice")
	p.run("--viewers 10,50", `viewers connected +10 +50`)
	p.run("--call 3", `viewers connected +12\n`)
	p.sh("ip link add eth0 type veth peer name peer0")
	p.run("tc qdisc")
	p.sh("tc qdisc show dev eth0", "tbf .* rate 95Mbit")
}

func TestManualConformance(t *testing.T) {
	p := openPage(t, "docs/conformance.md")
	p.skip("--whep http://127.0.0.1", "the whole suite takes minutes, and package conformance runs it")
	p.skip("{room}", "it needs another product's server")
	p.skip("/api/whip", "it needs another product's server")
	p.node("sluice")
	p.run("--only", `WHIP-PATCH-06`, `1 passed`)
}
