//go:build linux

// Package compat checks that the stored data of each release and the browser client keep working.
package compat

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/sim"
)

const (
	releasesDir = "testdata/releases"
	hangGuard   = 30 * time.Second
)

// eachRelease runs a subtest with the directory of each pinned release.
func eachRelease(t *testing.T, test func(t *testing.T, dir string)) {
	t.Helper()
	root, err := filepath.Abs(releasesDir)
	must(t, err)
	releases, err := os.ReadDir(root)
	must(t, err)
	if len(releases) == 0 {
		t.Fatal("no release is pinned")
	}
	for _, release := range releases {
		t.Run(release.Name(), func(t *testing.T) { test(t, filepath.Join(root, release.Name())) })
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path ...string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return data
}

type request struct {
	Method string `json:"method"`
	Path   string `json:"path"`
	Token  string `json:"token,omitempty"`
	Body   string `json:"body,omitempty"` // a JSON object, or SDP
}

// send returns the response and its body. An event stream is not read.
func (r request) send(t *testing.T, base string) (*http.Response, []byte) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), r.Method, base+r.Path, strings.NewReader(r.Body))
	must(t, err)
	req.Close = true
	if r.Token != "" {
		req.Header.Set("Authorization", "Bearer "+r.Token)
	}
	if strings.HasPrefix(r.Body, "{") {
		req.Header.Set("Content-Type", "application/json")
	} else if r.Body != "" {
		req.Header.Set("Content-Type", "application/sdp")
	}
	resp, err := (&http.Client{Transport: sim.Client(t).Transport, Timeout: hangGuard}).Do(req)
	must(t, err)
	defer resp.Body.Close()
	if strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream") {
		return resp, nil
	}
	body, err := io.ReadAll(resp.Body)
	must(t, err)
	return resp, body
}
