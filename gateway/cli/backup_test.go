package cli

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

// These tests are not parallel, because the commands use the working directory.

// startConfigured starts the node of the working directory's sluice.yaml, on free ports.
func startConfigured(t *testing.T) *gatewaytest.Node {
	t.Helper()
	cmd, _, err := parse(strings.Fields("--config sluice.yaml --http 127.0.0.1:0 --media 127.0.0.1:0 --admin 127.0.0.1:0 --turn off --drain-deadline 300ms"), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	return gatewaytest.Run(t, cmd.Serve, slog.New(slog.NewTextHandler(testlog.Output(t), nil)))
}

func stopNode(t *testing.T, n *gatewaytest.Node) {
	t.Helper()
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
}

func contentOf(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// initWith runs sluice init in a new working directory, and appends settings to its file.
func initWith(t *testing.T, settings string) {
	t.Helper()
	t.Chdir(t.TempDir())
	sluice(t, "init").expect(t, 0)
	fixture.WriteFile(t, initConfig, contentOf(t, initConfig)+settings)
}

// backUp runs sluice backup for sluice.yaml, and returns the file's path.
func backUp(t *testing.T, flags ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "backup.tar.gz")
	sluice(t, append([]string{"backup", "--config", initConfig, "-o", path}, flags...)...).expect(t, 0, "Video is not in")
	if info, err := os.Stat(path); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Fatalf("got %v, %v, want a file that only its owner can read", info, err)
	}
	return path
}

func TestRecoveryHints(t *testing.T) {
	initWith(t, "")
	n := startConfigured(t)
	sluice(t, "init").expect(t, 1, "the admin key is also in keys.txt")
	roomsOf(t, n.URL())("list --token-file keys.txt").expect(t, 2, "the admin key is also in keys.txt")
	snapshot := fixture.AsNode(n).Do(t, "GET", "/v1/cluster/snapshot", fixture.BearerOf(strings.TrimSpace(contentOf(t, "admin.txt"))), "")
	data := t.TempDir()
	sluice(t, "cluster", "recover", "--data", data, "--snapshot", keyFile(t, snapshot.Body)).expect(t, 0, "--config")
	expectSecured(t, data)
}

// expectSecured requires that a node without authentication refuses to start on data.
func expectSecured(t *testing.T, data string) {
	t.Helper()
	cfg := fixture.LoopbackConfig(t)
	cfg.Data = data
	if err := cfg.CheckSecured(); err == nil || !strings.Contains(err.Error(), "was secured") {
		t.Errorf("got %v, want a refusal of secured data", err)
	}
}

func TestBackupKeepsDataSecured(t *testing.T) {
	initWith(t, "")
	startConfigured(t)
	archive := backUp(t)
	removeConfig := func() {
		if err := os.Remove(initConfig); err != nil {
			t.Fatal(err)
		}
	}
	removeConfig()
	sluice(t, "backup", "-o", "without-keys.tar.gz").expect(t, 1, "was secured")

	t.Chdir(t.TempDir())
	sluice(t, "restore", archive).expect(t, 0)
	removeConfig()
	expectSecured(t, "sluice-data")
}
