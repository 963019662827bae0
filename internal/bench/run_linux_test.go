//go:build e2e

package bench_test

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/bench"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// smallLoad returns a load that is light enough for a busy machine.
func smallLoad(url string) bench.Config {
	c := bench.DefaultConfig()
	c.WHIP, c.WHEP = url+"/whip/demo", url+"/whep/demo"
	c.Viewers, c.Duration, c.Settle = []int{6}, 1500*time.Millisecond, 300*time.Millisecond
	c.Bitrate, c.Sample = 300_000, 2
	return c
}

// TestRun measures an in-process node.
func TestRun(t *testing.T) {
	t.Parallel()
	node := gatewaytest.Start(t)
	c := smallLoad(node.URL())
	c.Viewers, c.Settle = []int{3, 6}, time.Second // long enough for every viewer to get a keyframe
	report, err := bench.Run(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if !report.Served() || len(report.Steps) != 2 {
		t.Fatalf("got %+v, want two steps with all viewers served", report)
	}
	for i, s := range report.Steps {
		v, m := s.Viewers, s.Media
		if v.Connected != c.Viewers[i] || v.Asked != c.Viewers[i] || v.Refused != 0 || v.Failed != 0 {
			t.Errorf("step %d: got %+v", i, v)
		}
		if m.Stamps == 0 || m.Packets <= m.Stamps || m.Undecryptable != 0 {
			t.Errorf("step %d: %d stamps in %d packets, %d undecryptable", i, m.Stamps, m.Packets, m.Undecryptable)
		}
		if m.Latency == nil || m.Latency.P50 <= 0 || m.Latency.P99 < m.Latency.P50 || m.Latency.Max < m.Latency.P99 {
			t.Errorf("step %d: latency %+v", i, m.Latency)
		}
		var bars uint64
		for _, b := range s.Histogram {
			bars += b.Packets
		}
		// The histogram includes the stamps of parameter sets and of the step's new
		// viewers.
		if bars != m.Stamps {
			t.Errorf("step %d: the histogram has %d packets, the viewers %d", i, bars, m.Stamps)
		}
		if s.Join.Post == nil || s.Join.FirstMedia == nil || s.Join.FirstKeyframe == nil || s.Join.Tried != 3 {
			t.Errorf("step %d: joins %+v", i, s.Join)
		}
	}
	if o := report.Steps[1].Join.Others; o == nil || o.Viewers != 3 {
		t.Errorf("got %+v, want figures for the first three viewers", o)
	}
	var text, out bytes.Buffer
	if err := report.WriteText(&text); err != nil || !bytes.Contains(text.Bytes(), []byte("viewers connected")) {
		t.Errorf("got %v and\n%s", err, text.String())
	}
	if err := report.WriteJSON(&out); err != nil || !json.Valid(out.Bytes()) {
		t.Errorf("got %v and\n%s", err, out.String())
	}
}

// TestCalls measures two calls of three browser-like participants.
func TestCalls(t *testing.T) {
	t.Parallel()
	c := smallLoad(gatewaytest.Start(t).URL())
	c.WHIP, c.WHEP = c.WHIP+"{room}/p{publisher}", c.WHEP+"{room}/p{publisher}"
	c.Rooms, c.Call, c.Browser = 2, 3, true
	report, err := bench.Run(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	s := report.Steps[0]
	if v := s.Viewers; !report.Served() || v.Connected != 2*3*2 || v.Sampled != 6 {
		t.Errorf("got %+v, want 12 viewers served, and one of each stream sampled", v)
	}
	// Comparing each viewer with the packets of all six streams would give 83 %.
	if m := s.Media; m.AudioLatency == nil || m.Undecryptable != 0 || m.Short == nil || *m.Short > 70 {
		t.Errorf("got %+v, want the media of one stream at each viewer", m)
	}
}

// TestRefusals checks that refused viewers do not affect the figures of admitted ones.
func TestRefusals(t *testing.T) {
	t.Parallel()
	const capacity = 4
	full := newRefusingProxy(t, gatewaytest.Start(t), func(n int) bool { return n <= capacity })
	c := smallLoad(full.URL)
	c.Viewers, c.Sample = []int{3 * capacity}, 1 // any of them may be admitted
	report, err := bench.Run(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	s := report.Steps[0]
	if v := s.Viewers; v.Connected != capacity || v.Refused != 2*capacity || v.Failed != 0 || v.Silent != 0 {
		t.Errorf("got %+v", v)
	}
	if s.Join.RetryAfter != 2*capacity || s.Join.Refusal == nil || s.Join.Refusal.Max <= 0 {
		t.Errorf("got %+v", s.Join)
	}
	// Counting refused viewers would give 67 %; packets in flight at the end are far
	// fewer.
	if s.Media.Short == nil || *s.Media.Short > 50 || s.Media.Stamps == 0 {
		t.Errorf("got %+v: refused viewers must not count as missing", s.Media)
	}
	if !report.Served() {
		t.Error("Served() = false, want true")
	}
}

// TestFindLimitOfRefusals checks that the number of admitted viewers is the limit of a
// server that refuses.
func TestFindLimitOfRefusals(t *testing.T) {
	t.Parallel()
	const capacity = 5
	full := newRefusingProxy(t, gatewaytest.Start(t), func(n int) bool { return n <= capacity })
	c := smallLoad(full.URL)
	c.Viewers, c.FindLimit, c.MaxLatency = []int{2, 7}, true, time.Minute
	report, err := bench.Run(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if l := report.Limit; l == nil || l.Viewers != capacity || l.Generator || len(report.Steps) != 2 {
		t.Fatalf("got %+v after %d steps, want %d viewers after 2", l, len(report.Steps), capacity)
	}
	if got := report.Steps[1].Viewers.Asked; got != 7 {
		t.Errorf("second step: got %d viewers, want the configured 7", got)
	}
	var text bytes.Buffer
	if err := report.WriteText(&text); err != nil || !bytes.Contains(text.Bytes(), []byte("this machine serves 5 viewers of this stream")) {
		t.Errorf("got %v and\n%s", err, text.String())
	}
}

// TestInterrupt checks that a cancelled run deletes its sessions and reports the
// completed steps.
func TestInterrupt(t *testing.T) {
	t.Parallel()
	node := gatewaytest.Start(t)
	createRoom(t, node) // a room created implicitly would end with its publisher
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	c := smallLoad(node.URL())
	c.Viewers, c.Duration = []int{2, 5}, time.Second
	c.Progress = func(text string) {
		if strings.HasPrefix(text, "2 of 2 viewers") {
			stop()
		}
	}
	report, err := bench.Run(ctx, c)
	if err != nil || !report.Interrupted || len(report.Steps) != 1 || report.Served() {
		t.Errorf("got %+v, %v", report, err)
	}
	// The viewers of the first step and the publisher, and perhaps some of the second.
	var ended, active struct {
		Items []struct{ Cause string }
	}
	get(t, node, "/v1/rooms/demo/sessions?state=ended", &ended)
	get(t, node, "/v1/rooms/demo/sessions", &active)
	if len(ended.Items) < 3 || len(active.Items) != 0 {
		t.Errorf("got %+v and %+v, want at least three ended sessions and no active one", ended.Items, active.Items)
	}
	for _, s := range ended.Items {
		if s.Cause != "deleted" {
			t.Errorf("a session ended by %q, want its DELETE", s.Cause)
		}
	}
}

// TestChurn checks that churn does not distort the figures of the other viewers.
func TestChurn(t *testing.T) {
	t.Parallel()
	c := smallLoad(gatewaytest.Start(t).URL())
	c.Churn, c.Duration = 5, 2*time.Second
	report, err := bench.Run(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	s := report.Steps[0]
	if s.Viewers.Replaced < 3 || s.Viewers.Connected != 6 || s.Viewers.Closed != 0 || s.Viewers.Silent != 0 || s.Media.Loss != 0 {
		t.Errorf("got %+v and %+v", s.Viewers, s.Media)
	}
	if s.Media.Short != nil {
		t.Error("got a Short figure with churn, want nil")
	}
}

// TestChurnIsRefused checks that refusals of replacement viewers are reported.
func TestChurnIsRefused(t *testing.T) {
	t.Parallel()
	full := newRefusingProxy(t, gatewaytest.Start(t), func(n int) bool { return n <= 6 })
	c := smallLoad(full.URL)
	c.Churn = 2
	report, err := bench.Run(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	s := report.Steps[0]
	if s.Viewers.Connected != 6 || s.Viewers.Refused == 0 || s.Viewers.Replaced != 0 || s.Viewers.Failed != 0 || s.Join.RetryAfter != s.Viewers.Refused {
		t.Errorf("got %+v and %+v", s.Viewers, s.Join)
	}
}

// TestServerUsage checks that the usage of the server's process and core is reported.
func TestServerUsage(t *testing.T) {
	c := smallLoad(gatewaytest.Start(t).URL())
	c.ServerPID, c.ServerCore, c.Spacing = os.Getpid(), 0, 300*time.Microsecond
	report, err := bench.Run(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	s := report.Steps[0]
	r := s.Server
	if r == nil || r.Cores <= 0 || r.CPUPerPacket <= 0 || r.ViewersPerCore <= 0 || r.RSS == 0 || r.PeakRSS < r.RSS || r.CoreBusy == nil || report.BeforeRSS == 0 {
		t.Fatalf("got %+v", r)
	}
	// The server and the generator are the same process.
	if d := r.Cores - s.Generator.Cores; d < -.1 || d > .1 {
		t.Errorf("the server used %.3f cores, the generator %.3f", r.Cores, s.Generator.Cores)
	}
	if s.Join.ServerCPU == nil || *s.Join.ServerCPU <= 0 {
		t.Errorf("got %+v", s.Join)
	}
}

// TestIPv6 runs a measurement over IPv6.
func TestIPv6(t *testing.T) {
	t.Parallel()
	testenv.Need(t, testenv.IPv6)
	c := smallLoad(gatewaytest.StartOn(t, "::1").URL())
	report, err := bench.Run(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if s := report.Steps[0]; s.Viewers.Connected != 6 || s.Viewers.Silent != 0 || s.Media.Stamps == 0 {
		t.Errorf("got %+v", s)
	}
}

// TestPublishOnly checks a run without viewers.
func TestPublishOnly(t *testing.T) {
	t.Parallel()
	c := smallLoad(gatewaytest.Start(t).URL())
	c.WHEP = ""
	report, err := bench.Run(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if s := report.Steps[0]; s.Viewers.Connected != 0 || s.Media.Published <= 0 || s.Media.Packets != 0 || s.Generator.Late == nil {
		t.Errorf("got %+v", s)
	}
}

// TestRunStartErrors checks that Run returns an error and no report if it cannot start.
func TestRunStartErrors(t *testing.T) {
	t.Parallel()
	node := gatewaytest.Start(t)
	busy := newRefusingProxy(t, node, func(int) bool { return false })
	for _, tc := range []struct {
		name   string
		change func(*bench.Config)
		want   string
	}{
		{"no server", func(c *bench.Config) { c.WHIP = "http://127.0.0.1:1/whip/demo" }, "connection refused"},
		{"no such room", func(c *bench.Config) { c.WHIP = node.URL() + "/whip/.demo" }, "404"},
		{"full", func(c *bench.Config) { c.WHIP = busy.URL + "/whep/demo" }, "refused: 503"},
		{"no process", func(c *bench.Config) { c.ServerPID = 1 << 30 }, "the server's process"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := smallLoad(node.URL())
			tc.change(&c)
			if report, err := bench.Run(t.Context(), c); err == nil || report != nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %+v, %v; want %q", report, err, tc.want)
			}
		})
	}
}

// newRefusingProxy returns a proxy for node that responds to the nth WHEP offer with
// 503 unless admit(n) is true.
func newRefusingProxy(t *testing.T, node *gatewaytest.Node, admit func(n int) bool) *httptest.Server {
	t.Helper()
	to, err := url.Parse(node.URL())
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{}
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to) }, Transport: transport}
	var viewers atomic.Int64
	guard := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, "/whep/") && !admit(int(viewers.Add(1))) {
			w.Header().Set("Retry-After", "10")
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(func() {
		guard.Close()
		transport.CloseIdleConnections()
	})
	return guard
}

func createRoom(t *testing.T, node *gatewaytest.Node) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, node.URL()+"/v1/rooms", strings.NewReader(`{"name":"demo"}`))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := node.Client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusCreated {
		t.Fatalf("create room: got %s, want 201", resp.Status)
	}
}

func get(t *testing.T, node *gatewaytest.Node, path string, into any) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, node.URL()+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := node.Client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(into); err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v", path, resp.Status, err)
	}
}
