package cluster_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

const childDataEnv = "SLUICE_TEST_KILLED_DATA"

// withDataDirTokens configures the data directory and writes the token file into it,
// where a child process finds it too.
func withDataDirTokens(t *testing.T, data string) func(*gateway.Config) {
	t.Helper()
	path := filepath.Join(data, "tokens")
	if err := os.WriteFile(path, []byte(fixture.TokenFile), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(c *gateway.Config) {
		c.Data, c.AuthTokenFile, c.Open = data, path, false
		c.URL = "https://media.example" // a fixed URL, because the port changes
	}
}

// TestKilledChild is the child process of TestKilledNode. It runs a node and prints its
// URL.
func TestKilledChild(t *testing.T) {
	t.Parallel()
	data := os.Getenv(childDataEnv)
	if data == "" {
		return // not running as a child
	}
	n := fixture.Start(t, withDataDirTokens(t, data))
	fmt.Println("listens at", n.LocalURL())
	_, _ = io.Copy(io.Discard, os.Stdin) // exit when the parent does
}

// startChildNode starts a node in a child process. It returns the node's URL and a
// function that kills the process.
func startChildNode(t *testing.T, data string) (url string, kill func()) {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^TestKilledChild$", "-test.v")
	cmd.Env = append(os.Environ(), childDataEnv+"="+data)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	kill = func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()         // it was killed
		in.Close()
	}
	t.Cleanup(kill)
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		if _, err := fmt.Sscanf(lines.Text(), "listens at %s", &url); err == nil {
			go func() { _, _ = io.Copy(io.Discard, out) }() // ends with the process
			return url, kill
		}
	}
	t.Fatal("the node did not start")
	return "", nil
}

// adminRequest sends a control API request that must succeed, and returns the ETag and the
// body.
func adminRequest(t *testing.T, method, url, body string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer all-admin-key")
	req.Header.Set("Content-Type", "application/json")
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	res, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode > 299 {
		t.Fatalf("%s %s: got %s %s, %v", method, url, res.Status, text, err)
	}
	return res.Header.Get("ETag") + " " + string(text)
}
