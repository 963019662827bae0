package cli

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/cluster/link"
)

// exitStatus returns the exit status for a command's error.
func exitStatus(err error) int {
	if status, ok := errors.AsType[*statusError](err); ok {
		return status.status
	}
	if err != nil {
		return 1
	}
	return 0
}

// TestClusterFiles checks that `cluster token` and nodes can read the file that
// `cluster init` creates.
func TestClusterFiles(t *testing.T) {
	ca := filepath.Join(t.TempDir(), "ca.pem")
	var out strings.Builder
	if err := run(t.Context(), []string{"cluster", "init", "--out", ca, "--name", "demo"}, &out, io.Discard); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), ca) {
		t.Errorf("init printed %q, want the file name", out.String())
	}
	if info, err := os.Stat(ca); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v, want 0600", info.Mode(), err)
	}
	id, err := link.LoadIdentity(link.IdentityConfig{Node: "n1", CA: ca})
	if err != nil || id.Cluster() != "demo" {
		t.Fatalf("got cluster %q, %v, want demo", id.Cluster(), err)
	}
	out.Reset()
	if err := run(t.Context(), []string{"cluster", "token", "--cluster-ca", ca}, &out, io.Discard); err != nil {
		t.Fatal(err)
	}
	if text := out.String(); !strings.HasPrefix(text, "sluice-join-") || strings.Count(text, "\n") != 1 {
		t.Errorf("token printed %q, want only a token", text)
	}
	if err := run(t.Context(), []string{"cluster", "init", "--out", ca, "--if-missing"}, io.Discard, io.Discard); err != nil {
		t.Errorf("init --if-missing: %v", err)
	}
	if again, err := link.ReadAuthority(ca); err != nil || again.Cluster != "demo" {
		t.Errorf("init --if-missing: the file has changed: %v", err)
	}
	for _, args := range [][]string{
		{"init", "--out", ca}, // already exists
		{"init", "--out", ca + "2", "--name", "a.b"},
		{"token", "--cluster-ca", ca + "2"},
		{"token", "--cluster-ca", ca, "--ttl", "48h"},
		{"token", "--cluster-ca", ca, "--node", "a.b"},
	} {
		if err := run(t.Context(), append([]string{"cluster"}, args...), io.Discard, io.Discard); exitStatus(err) != 2 {
			t.Errorf("%q: got %v with status %d, want 2", args, err, exitStatus(err))
		}
	}
	if _, err := os.Stat(ca + "2"); err == nil {
		t.Error("a failed init left a file")
	}
}

// fakeCluster starts a server that maps "METHOD path" to a response body. A body that
// starts with a status code is an error response. It returns the URL and the requests
// received.
func fakeCluster(t *testing.T, responses map[string]string) (url string, requests *[]string) {
	t.Helper()
	requests = new([]string)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		key := r.Method + " " + r.URL.RequestURI()
		*requests = append(*requests, strings.TrimSpace(key+" "+string(body)))
		response, ok := responses[key]
		if r.Header.Get("Authorization") != "Bearer secret" {
			response = `401 {"title":"A token is needed.","detail":"Send one."}`
		} else if !ok {
			response = `404 {"title":"There is no such node.","detail":"See /v1/nodes."}`
		}
		switch response[0] {
		case '4':
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(map[string]int{"401": 401, "404": 404, "409": 409}[response[:3]])
			response = response[4:]
		}
		if _, err := io.WriteString(w, response); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL, requests
}

func TestClusterCommands(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const nodes = `{"items":[{"id":"n2","state":"draining","heard":true,"load":0.256,"rooms":2,"sessions":31,"url":"https://n2.example"},{"id":"n1","state":"up","heard":true,"load":1},{"id":"n3","state":"up"}]}`
	for _, tc := range []struct {
		name         string
		args         string
		responses    map[string]string
		firstRequest string
		want         []string
		status       int
	}{
		{
			"status", "status",
			map[string]string{
				"GET /v1/cluster": `{"id":"x","leader":"n1","quorum":true,"voters":["n1","n2"]}`, "GET /v1/nodes?limit=1000": nodes,
			},
			"GET /v1/cluster",
			[]string{"NODE  STATE       ROLE    LOAD   ROOMS  SESSIONS  URL\nn1    up          leader  100 %", "n2    draining    voter   26 %   2      31        https://n2.example\n", "n3    up, silent  member  0 %    0      0         \n"},
			0,
		},
		{
			"no majority", "status",
			map[string]string{"GET /v1/cluster": `{"quorum":false}`, "GET /v1/nodes?limit=1000": `{"items":[]}`},
			"GET /v1/cluster",
			[]string{"no majority"},
			1,
		},
		{
			"status as JSON", "status --json",
			map[string]string{"GET /v1/cluster": `{"quorum":true,"x":1}`, "GET /v1/nodes?limit=1000": nodes},
			"GET /v1/cluster",
			[]string{`{"cluster":{"quorum":true,"x":1},"nodes":{"items":[`},
			0,
		},
		{
			"drain", "drain n2 --deadline 90s",
			map[string]string{"POST /v1/nodes/n2/drain": "{}"},
			`POST /v1/nodes/n2/drain {"deadline":"1m30s"}`,
			[]string{"n2 is draining", "undrain n2"},
			0,
		},
		{
			"drain and wait", "drain n2 --wait",
			map[string]string{"POST /v1/nodes/n2/drain": "{}", "GET /v1/nodes/n2/drain": `{"phase":"drained","rooms_left":0,"sessions_left":0}`},
			"GET /v1/nodes/n2",
			[]string{"drained: 0 rooms and 0 sessions left"},
			0,
		},
		{
			"drain canceled", "drain n2 --wait --json",
			map[string]string{"POST /v1/nodes/n2/drain": "{}", "GET /v1/nodes/n2/drain": `{"phase":"none","sessions_left":4}`},
			"GET /v1/nodes/n2",
			[]string{"{\"phase\":\"none\",\"sessions_left\":4}\n", "was canceled"},
			1,
		},
		{"undrain", "undrain n2", map[string]string{"POST /v1/nodes/n2/undrain": "{}"}, "POST /v1/nodes/n2/undrain", []string{"n2 is back in service"}, 0},
		{"undrain unknown node", "undrain n/4", nil, "POST /v1/nodes/n%2F4/undrain", []string{"There is no such node. See /v1/nodes."}, 1},
		{"remove", "remove n2", map[string]string{"DELETE /v1/nodes/n2": "{}"}, "DELETE /v1/nodes/n2", []string{"n2 was removed from the cluster"}, 0},
		{"remove by force", "remove n2 --force --json", map[string]string{"DELETE /v1/nodes/n2?force=1": "{}"}, "DELETE /v1/nodes/n2?force=1", nil, 0},
		{"remove too early", "remove n2", map[string]string{"DELETE /v1/nodes/n2": `409 {"title":"The node serves.","detail":"Drain it."}`}, "DELETE /v1/nodes/n2", []string{"The node serves. Drain it."}, 1},
		{"wrong token", "undrain n2 --token-file /dev/null", nil, "POST /v1/nodes/n2/undrain", []string{"A token is needed.", "--token-file"}, 2},
		{"no node", "status", map[string]string{"GET /v1/cluster": "404 <html>"}, "GET /v1/cluster", []string{"is it a sluice node"}, 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			url, requests := fakeCluster(t, tc.responses)
			args := append([]string{"cluster"}, strings.Fields(tc.args)...)
			if !strings.Contains(tc.args, "--token-file") {
				args = append(args, "--token-file", token)
			}
			var out strings.Builder
			err := run(t.Context(), append(args, "--url", url+"/"), &out, io.Discard)
			if exitStatus(err) != tc.status {
				t.Errorf("got %v with status %d, want %d", err, exitStatus(err), tc.status)
			}
			if err != nil {
				out.WriteString(err.Error())
			}
			for _, want := range tc.want {
				if !strings.Contains(out.String(), want) {
					t.Errorf("got\n%s\nwant %q in it", out.String(), want)
				}
			}
			if len(*requests) == 0 || (*requests)[0] != tc.firstRequest {
				t.Errorf("got requests %q, want %q first", *requests, tc.firstRequest)
			}
		})
	}
	if err := run(t.Context(), []string{"cluster", "status", "--url", "http://127.0.0.1:1"}, io.Discard, io.Discard); exitStatus(err) != 2 {
		t.Errorf("connection refused: got %v with status %d, want 2", err, exitStatus(err))
	}
}

// TestDrainOfRestartedNode checks that a restart is not reported as a canceled drain.
func TestDrainOfRestartedNode(t *testing.T) {
	var polls atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response := `{"phase":"none"}`
		if r.URL.Path == "/v1/nodes/n2" {
			response = fmt.Sprintf(`{"inc":%d}`, polls.Add(1))
		}
		if _, err := io.WriteString(w, response); err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()
	var out strings.Builder
	if err := run(t.Context(), []string{"cluster", "drain", "n2", "--wait", "--url", server.URL}, &out, io.Discard); err != nil || !strings.Contains(out.String(), "restarted") {
		t.Errorf("got %v and %q, want a message about the restart", err, out.String())
	}
}

// TestClusterRecover checks that a recovered node keeps its log and forms a quorum on
// its own.
func TestClusterRecover(t *testing.T) {
	data := t.TempDir()
	open := func() *cluster.Node {
		t.Helper()
		n, err := cluster.Open(t.Context(), cluster.Config{Node: "n1", Dir: filepath.Join(data, "registry"), Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	confirmed := []string{"cluster", "recover", "--data", data, "--yes-i-lost-the-majority"}
	if err := run(t.Context(), confirmed, io.Discard, io.Discard); exitStatus(err) != 2 {
		t.Errorf("no registry: got %v with status %d, want 2", err, exitStatus(err))
	}
	n := open()
	before := n.Status()
	if err := run(t.Context(), confirmed, io.Discard, io.Discard); exitStatus(err) != 1 {
		t.Errorf("running node: got %v with status %d, want 1", err, exitStatus(err))
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	if err := run(t.Context(), confirmed[:4], io.Discard, io.Discard); exitStatus(err) != 2 {
		t.Errorf("unconfirmed: got %v with status %d, want 2", err, exitStatus(err))
	}
	if err := run(t.Context(), confirmed, io.Discard, io.Discard); err != nil {
		t.Fatal(err)
	}
	n = open()
	defer n.Close()
	if after := n.Status(); !after.Quorum || after.Applied <= before.Applied || len(after.Voters) != 1 {
		t.Errorf("before %+v, after %+v: want a single voter that continues the log", before, after)
	}
}

// TestClusterRestore checks that a backup is restored only into a directory without a
// registry.
func TestClusterRestore(t *testing.T) {
	dir := t.TempDir()
	backup, data := filepath.Join(dir, "backup.db"), filepath.Join(dir, "data")
	n, err := cluster.Open(t.Context(), cluster.Config{Node: "n1", Dir: filepath.Join(dir, "old"), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if _, err := n.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "board"}); err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(backup)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(n.Backup(func(int64) io.Writer { return f }), f.Close()); err != nil {
		t.Fatal(err)
	}
	restore := []string{"cluster", "recover", "--data", data, "--snapshot"}
	for _, step := range []struct {
		name, file string
		want       int
	}{
		{"missing file", backup + "x", 2},
		{"not a backup", os.Args[0], 1},
		{"backup", backup, 0},
		{"existing registry", backup, 2},
	} {
		var out strings.Builder
		if err := run(t.Context(), append(restore, step.file), &out, io.Discard); exitStatus(err) != step.want {
			t.Errorf("%s: got %v with status %d, want %d", step.name, err, exitStatus(err), step.want)
		}
		if want := "rooms: 1, revocations: 0. Checksum verified."; step.want == 0 && !strings.Contains(out.String(), want) {
			t.Errorf("got %q, want %q", out.String(), want)
		}
	}
}
