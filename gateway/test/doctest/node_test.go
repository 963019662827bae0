//go:build e2e && linux

package doctest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// The base URLs of a node with the default flags, and of one on a server.
const (
	local  = "http://127.0.0.1:8080"
	public = "https://media.example.org"
)

// response is the result of a request. If the request failed, status is 0 and body has the error.
type response struct {
	status   int
	body     string
	location string
}

// request sends a request from the machine, with its host names and trusted certificates.
func (m *machine) request(method, url, token, body string) response {
	m.t.Helper()
	roots := x509.NewCertPool()
	if trusted, err := os.ReadFile(filepath.Join(m.etc, "ssl/certs/ca-certificates.crt")); err == nil {
		roots.AppendCertsFromPEM(trusted)
	}
	client := http.Client{Timeout: testwait.HangGuard, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			if host, port, _ := net.SplitHostPort(address); hosts[host] != "" {
				address = net.JoinHostPort(hosts[host], port)
			}
			return m.ns.Dial(ctx, network, address)
		},
	}}
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		m.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	if strings.HasPrefix(body, "v=0") {
		req.Header.Set("Content-Type", "application/sdp")
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := client.Do(req)
	if err != nil {
		return response{body: err.Error()}
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return response{body: err.Error()}
	}
	return response{resp.StatusCode, string(text), resp.Header.Get("Location")}
}

// call sends a request that must get the status want.
func (m *machine) call(want int, method, url, token, body string) response {
	m.t.Helper()
	r := m.request(method, url, token, body)
	if r.status != want {
		m.t.Fatalf("%s %s: got %d, want %d: %s", method, url, r.status, want, r.body)
	}
	return r
}

// offer posts an SDP offer to a WHIP or WHEP URL, which must respond with the status
// want. It returns the session URL, if any.
func (m *machine) offer(want int, url, token string) string {
	m.t.Helper()
	file := "o_ok.sdp"
	if strings.Contains(url, "/whep/") {
		file = "o_recv.sdp"
	}
	return m.call(want, "POST", url, token, readFile(m.t, "internal/rtc/session/testdata/fixtures/"+file)).location
}

// poll repeats a GET until it returns 200 and a body that satisfies ok.
func (m *machine) poll(url, token, want string, ok func(body string) bool) {
	m.t.Helper()
	for deadline := time.Now().Add(testwait.HangGuard); ; time.Sleep(50 * time.Millisecond) {
		r := m.request("GET", url, token, "")
		if r.status == http.StatusOK && ok(r.body) {
			return
		}
		if time.Now().After(deadline) {
			m.t.Fatalf("GET %s: got %d %s, want %s", url, r.status, r.body, want)
		}
	}
}

// awaitBody waits until a GET returns a body that contains part.
func (m *machine) awaitBody(url, token, part string) {
	m.t.Helper()
	m.poll(url, token, "200 with "+part, func(body string) bool { return strings.Contains(body, part) })
}

func (m *machine) awaitReady() {
	m.t.Helper()
	m.awaitBody("http://127.0.0.1:9090/readyz", "", "")
}

// awaitLive waits until the room at a URL has a publisher without problems that sends
// exactly these codecs. Video counts once the node has parsed a keyframe.
func (m *machine) awaitLive(room, token string, codecs ...string) {
	m.t.Helper()
	slices.Sort(codecs)
	m.poll(room+"/sessions?state=live", token, "a publisher of "+strings.Join(codecs, " and "), func(body string) bool {
		var sessions struct {
			Items []struct {
				Role, Cause string
				Tracks      []struct {
					Kind, Codec string
					Layers      []struct{ Width, Bitrate int }
				}
			}
		}
		if err := json.Unmarshal([]byte(body), &sessions); err != nil {
			m.t.Fatal(err)
		}
		var flowing []string
		for _, s := range sessions.Items {
			for _, track := range s.Tracks {
				if s.Role == "publisher" && s.Cause == "" && len(track.Layers) > 0 && track.Layers[0].Bitrate > 0 &&
					(track.Kind == "audio" || track.Layers[0].Width > 0) {
					flowing = append(flowing, track.Codec)
				}
			}
		}
		slices.Sort(flowing)
		return slices.Equal(flowing, codecs)
	})
}

// value returns the output of a script, without surrounding white space.
func (m *machine) value(script string) string {
	m.t.Helper()
	return strings.TrimSpace(m.sh(script))
}

// serveConfig starts a node as the guides do.
const serveConfig = "sluice --config sluice.yaml"

// initialize follows the README up to the start of its secured node, and returns the admin key.
func (m *machine) initialize() string {
	m.t.Helper()
	return m.value("sluice init >/dev/null; cp sluice.yaml initial.yaml; " + exportToken + "; cat admin.txt")
}

// startSecured starts the README's secured node, and returns the admin key.
func (m *machine) startSecured() string {
	m.t.Helper()
	key := m.initialize()
	m.node(serveConfig)
	return key
}

// createKeys creates the two files of docs/production.md and returns the operator's key.
func (m *machine) createKeys() string {
	m.t.Helper()
	return m.value(`umask 077; openssl rand -hex 16 | tee admin.txt; echo "$(cat admin.txt) * all" >keys.txt`)
}

// createCertificate creates /etc/ssl/media.pem and media.key, which all machines trust.
func (m *machine) createCertificate() {
	m.t.Helper()
	m.sh(`. "$TESTDATA/certificate.sh"`)
}

// startCA runs pebble in place of Let's Encrypt. Afterwards only its certificates are
// trusted, so a node that works has obtained one.
func (m *machine) startCA() {
	m.t.Helper()
	m.createCertificate()
	m.spawn(`PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 pebble -config "$TESTDATA/pebble.json"`)
	m.awaitBody("https://localhost:14000/dir", "", "newOrder")
	m.awaitBody("https://localhost:15000/roots/0", "", "CERTIFICATE")
	m.sh(`curl -fsS -o root.pem https://localhost:15000/roots/0; mv root.pem /etc/ssl/certs/ca-certificates.crt
		export SLUICE_ACME_DIRECTORY=https://localhost:14000/dir SLUICE_ACME_CA=/etc/ssl/media.pem`)
}

// publish starts ffmpeg with a small test pattern, and waits until the room is live.
func (m *machine) publish(base, room, token string) *terminal {
	m.t.Helper()
	term := m.spawn(`ffmpeg -re -f lavfi -i testsrc2=size=160x90 -re -f lavfi -i sine -c:v libx264 -profile:v baseline -tune zerolatency \
		-g 25 -c:a libopus -ar 48000 -ac 2 -f whip -authorization ` + token + " " + base + "/whip/" + room)
	m.awaitLive(base+"/v1/rooms/"+room, token, "H264", "opus")
	return term
}

// publishRTMP starts Debian's ffmpeg with the stream key in a command's output, and waits until the room is live.
func (m *machine) publishRTMP(room, output, adminKey string) {
	m.t.Helper()
	m.spawn(debianFFmpeg + `ffmpeg -re -f lavfi -i testsrc2=size=160x90 -re -f lavfi -i sine -c:v libx264 -tune zerolatency -g 25 -c:a aac \
		-f flv rtmp://127.0.0.1/` + room + "/" + regexp.MustCompile(`sluicekey_[\w-]+`).FindString(output))
	m.awaitLive(local+"/v1/rooms/"+room, adminKey, "H264", "opus")
}
