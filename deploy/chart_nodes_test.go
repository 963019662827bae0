//go:build e2e && long && linux

package deploy_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// podAPI calls the API of the first pod from the client container.
type podAPI struct {
	*runningPods
	http  *http.Client
	url   string
	token string
}

// connect waits until all probes of all pods succeed. config is nil for plain HTTP.
func (p *runningPods) connect(config *tls.Config) *podAPI {
	p.t.Helper()
	for i := range p.pods {
		for _, probe := range []string{"startupProbe", "readinessProbe", "livenessProbe"} {
			testwait.Eventually(p.t, fmt.Sprintf("the %s of pod %d succeeds", probe, i), func() bool { return p.probe(i, probe) })
		}
	}
	a := &podAPI{runningPods: p, http: p.spaces[client].Client(), url: "http://" + p.port(0, "http")}
	if config != nil {
		a.url = "https://" + p.port(0, "http")
		a.http.Transport.(*http.Transport).TLSClientConfig = config
	}
	a.token, _, _ = strings.Cut(p.release.data("secret", "sluice-tokens")["tokens"], " ")
	return a
}

func (a *podAPI) call(method, path, body string) (*http.Response, object) {
	a.t.Helper()
	request, err := http.NewRequestWithContext(a.t.Context(), method, a.url+path, strings.NewReader(body))
	if err != nil {
		a.t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+a.token)
	request.Header.Set("Content-Type", "application/json")
	response, err := a.http.Do(request)
	if err != nil {
		a.t.Fatal(err)
	}
	defer response.Body.Close()
	var o object
	_ = json.NewDecoder(response.Body).Decode(&o) // some responses have no body
	return response, o
}

// record publishes to a room, records it until video has arrived, and returns the path
// of the stopped recording.
func (a *podAPI) record() string {
	a.t.Helper()
	cmd := a.command(client, []string{"SLUICE_TOKEN=" + a.token}, a.program, "bench", "--whip", a.url+"/whip/demo", "--duration=10m", "--bitrate=200000", "--insecure")
	publisher := gatewaytest.StartProcess(a.t, "publisher", cmd, nil)
	testwait.Eventually(a.t, "the room is live", func() bool {
		_, room := a.call("GET", "/v1/rooms/demo", "")
		return room["live"] == true
	})
	response, recording := a.call("POST", "/v1/rooms/demo/recordings", "{}")
	if response.StatusCode != http.StatusCreated {
		a.t.Fatalf("start a recording: got %s, want 201: %v", response.Status, recording)
	}
	path := fmt.Sprint("/v1/recordings/", recording["id"])
	testwait.Eventually(a.t, "media is recorded", func() bool {
		_, recording := a.call("GET", path, "")
		size, _ := recording["bytes"].(float64)
		return size > 10000
	})
	a.call("POST", path+"/stop", "")
	_ = publisher.Stop(syscall.SIGINT, testwait.HangGuard) // an interrupted measurement is an error
	return path
}

func (a *podAPI) awaitRecording(path, state string) {
	a.t.Helper()
	testwait.Eventually(a.t, "the recording is "+state, func() bool {
		_, recording := a.call("GET", path, "")
		return recording["state"] == state
	})
}

// cluster runs a subcommand of sluice cluster.
func (a *podAPI) cluster(args ...string) {
	a.t.Helper()
	file := filepath.Join(a.t.TempDir(), "token")
	writeChartFile(a.t, file, a.token)
	a.release.must(outputOf(a.command(client, nil, slices.Concat([]string{a.program, "cluster"}, args, []string{"--url", a.url, "--token-file", file})...)))
}

// awaitVoters waits until the cluster has a quorum, and the given number of nodes and
// voters.
func (a *podAPI) awaitVoters(nodes, voters int) {
	a.t.Helper()
	testwait.Eventually(a.t, fmt.Sprintf("%d of %d nodes are voters", voters, nodes), func() bool {
		_, cluster := a.call("GET", "/v1/cluster", "")
		_, list := a.call("GET", "/v1/nodes", "")
		names, _ := cluster["voters"].([]any)
		return cluster["quorum"] == true && len(names) == voters && len(list.list("items")) == nodes
	})
}

// testDefaultNodes runs the pods of the default values. They form a cluster and record,
// and then shrink to one node as described in docs/kubernetes.md.
func testDefaultNodes(r *release) {
	t := r.t
	r.deploy()
	a := r.runPods(3, "sluice."+r.namespace+".svc").connect(nil)
	a.awaitVoters(3, 3)
	a.awaitRecording(a.record(), "ready")

	testwait.Eventually(t, "the first node is the leader", func() bool {
		a.call("POST", "/v1/cluster/transfer", `{"to":"sluice-0"}`)
		_, cluster := a.call("GET", "/v1/cluster", "")
		return cluster["leader"] == "sluice-0"
	})
	r.deploy("replicas=2")
	start := time.Now()
	if err := a.processes[2].Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	testwait.Eventually(t, "the stopping pod is not ready", func() bool { return !a.probe(2, "readinessProbe") })
	if err := a.processes[2].Err(); err != nil || time.Since(start) < 5*time.Second {
		t.Errorf("the pod exited after %v with the error %v, want none after the shutdown delay of 5 s", time.Since(start), err)
	}
	a.cluster("remove", "sluice-2")
	a.awaitVoters(2, 1)

	r.expectRefusal("only one voter", "replicas=1")
	r.deploy("replicas=1,forceScaleDownTo=1")
	if err := a.processes[1].Stop(syscall.SIGTERM, testwait.HangGuard); err != nil {
		t.Error(err)
	}
	a.cluster("remove", "sluice-1")
	a.awaitVoters(1, 1)
	if response, problem := a.call("POST", "/v1/rooms", "{}"); response.StatusCode != http.StatusCreated {
		t.Errorf("create a room on the last node: got %s, want 201: %v", response.Status, problem)
	}
}

// testNodeWithTLSAndS3 runs one pod that serves HTTPS and TURN on port 443, records to a
// volume of its own and uploads with credentials from its environment.
func testNodeWithTLSAndS3(r *release) {
	const host = "media.example.org"
	t, s3, addresses := r.t, storetest.Start(r.t), new(containers)
	certificate, key := newCertificate(t, host)
	r.kubectl("create", "secret", "generic", "cert", "--from-literal=tls.crt="+certificate, "--from-literal=tls.key="+key)
	r.kubectl("create", "secret", "generic", "s3", "--from-literal=AWS_ACCESS_KEY_ID="+s3.AccessKey, "--from-literal=AWS_SECRET_ACCESS_KEY="+s3.SecretKey)
	store, err := url.Parse(s3.URL)
	if err != nil {
		t.Fatal(err)
	}
	storeAddress := addresses.address(1) + ":9000" // in the client container
	r.deploy(valuesFile(t, `
replicas: 1
url: https://`+host+`
media: {addresses: {worker-0: `+addresses.address(0)+`}}
service: {type: LoadBalancer, port: 443}
tlsSecret: cert
turnTLS: {enabled: true, port: 443}
recordings: {dedicatedVolume: true}
envFrom: [{secretRef: {name: s3}}]
config: {record-store: "http://`+storeAddress+store.Path+`"}
`))
	pods := r.runPods(1, host)
	pods.forward(storeAddress, store.Host)
	config := &tls.Config{ServerName: host, RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM([]byte(certificate))
	a := pods.connect(config)

	a.awaitRecording(a.record(), "stored")
	if objects := s3.Objects(); len(objects) < 2 {
		t.Errorf("got the objects %q, want a media file and a manifest", objects)
	}
	response, _ := a.call("OPTIONS", "/whip/demo", "")
	if links := fmt.Sprint(response.Header.Values("Link")); !strings.Contains(links, "<turns:"+host+":443") {
		t.Errorf("got the links %s, want TURN over TLS on port 443", links)
	}
	a.expectSTUNOverTLS(config)
}

// forward proxies HTTP from an address in the client container to one on the test's
// loopback.
func (p *runningPods) forward(from, to string) {
	p.t.Helper()
	server := &httptest.Server{Config: &http.Server{Handler: httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: to})}}
	if err := p.spaces[client].Do(func() (err error) {
		server.Listener, err = net.Listen("tcp", from)
		return err
	}); err != nil {
		p.t.Fatal(err)
	}
	server.Start()
	p.t.Cleanup(server.Close)
}

func (a *podAPI) expectSTUNOverTLS(config *tls.Config) {
	a.t.Helper()
	plain, err := a.spaces[client].Dial(a.t.Context(), "tcp", a.port(0, "http"))
	if err != nil {
		a.t.Fatal(err)
	}
	conn := tls.Client(plain, config)
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(testwait.HangGuard)) // the write reports a closed connection
	if _, err := stun.MustBuild(stun.TransactionID, stun.BindingRequest).WriteTo(conn); err != nil {
		a.t.Fatal(err)
	}
	response := &stun.Message{Raw: make([]byte, 0, 1500)}
	if _, err := response.ReadFrom(conn); err != nil || response.Type != stun.BindingSuccess {
		a.t.Errorf("STUN over TLS: got %v and the error %v, want a binding success", response.Type, err)
	}
}
