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
