//go:build e2e

package cli

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
)

func TestBackupWarnsOfADivergedRegistry(t *testing.T) {
	initWith(t, "")
	stopNode(t, startConfigured(t))
	if got := sluice(t, "backup", "--config", initConfig, "-o", "before.tar.gz").expect(t, 0); got.stderr != "" {
		t.Errorf("got %q, want no warning", got.stderr)
	}

	// The tests of package cluster show that a diverged node leaves this mark.
	log, err := bbolt.Open(filepath.Join("sluice-data", "registry", "log.db"), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = log.Update(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("stable")).Put([]byte("SluiceDiverged"), make([]byte, 8))
	})
	if err := errors.Join(err, log.Close()); err != nil {
		t.Fatal(err)
	}
	sluice(t, "backup", "--config", initConfig, "-o", "after.tar.gz").expect(t, 0, "Wrote", "warning: this node has left its cluster")
}

func TestRestoredNodeHasTheSameKeys(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cam := camera.Start(t, listener, camera.Config{User: "admin", Password: "camera-password"})
	video, audio := fixture.HLSVideo(), fixture.HLSAudio()
	secretKey := keyFile(t, strings.Repeat("k", 32))
	initWith(t, fmt.Sprintf("secret-key-file: %q\ndial-allow: %q\n", secretKey, listener.Addr()))
	admin := contentOf(t, "admin.txt")
	t.Setenv("SLUICE_TOKEN", strings.TrimSpace(admin))
	n := startConfigured(t)
	rooms := roomsOf(t, n.URL())
	rooms("create show").expect(t, 0)
	streamKey := gatewaytest.Way{Token: decodeOutput[streamKeyView](t, rooms("keys create show --json")).Secret}
	rooms("sources set show cam", strings.Replace(cam.URL, "//", "//admin@", 1), "--secret-file", keyFile(t, "camera-password")).expect(t, 0)
	publisher := gatewaytest.PublishClips(t, n.URL()+"/whip/show", streamKey, video, audio)
	whileRunning := backUp(t)
	publisher.Close()
	stopNode(t, n)
	whileStopped := backUp(t)
	if err := os.Remove(secretKey); err != nil {
		t.Fatal(err)
	}

	for _, path := range []string{whileRunning, whileStopped} {
		t.Chdir(t.TempDir())
		sluice(t, "restore", path).expect(t, 0, "rooms: 1,", "Video is not in", "no longer uses "+secretKey, "sluice --config sluice.yaml")
		if got := contentOf(t, "admin.txt"); got != admin {
			t.Errorf("got the admin key %q, want %q", got, admin)
		}
		sluice(t, loopbackFlags(t, "--data", "sluice-data")...).expect(t, 1, "no authentication is configured")
		n := startConfigured(t)
		rooms := roomsOf(t, n.URL())
		rooms("list --token=").expect(t, 2, "A token is required")
		rooms("list").expect(t, 0, "show")
		gatewaytest.PublishClips(t, n.URL()+"/whip/show", streamKey, video, audio).Close()
		gatewaytest.Eventually(t, "the camera accepts its password", func() bool {
			return decodeOutput[struct{ State string }](t, rooms("sources show show cam --json")).State == "live"
		})
		stopNode(t, n)
	}
}

func TestRestoreReplacesOutsidePaths(t *testing.T) {
	outside := t.TempDir()
	at := func(name string) string { return filepath.Join(outside, name) }
	fixture.WriteCertificate(t, at("cert.pem"), at("key.pem"), "127.0.0.1")
	fixture.WriteFile(t, at("hook.txt"), "whsec_"+strings.Repeat("abcd", 8))
	initWith(t, fmt.Sprintf("data: %q\ndvr-dir: %q\ntls-cert: %q\ntls-key: %q\n", at("data"), at("dvr"), at("cert.pem"), at("key.pem")))
	original := contentOf(t, initConfig)
	n := startConfigured(t)
	roomsOf(t, n.URL())("create show --insecure --token-file admin.txt").expect(t, 0)
	server := serveHTTP(t, nil) // never contacted
	plain, withFlags := backUp(t), backUp(t, "--webhook-url", server, "--webhook-endpoint-secrets", server+"="+at("hook.txt"), "--record-dir", "../recordings",
		"--dvr-store", server+"/bucket/dvr", "--dvr-size", "2GB", "--record-keep", "7d", "--trusted-proxies", "127.0.0.2/32,127.0.0.3/32")
	stopNode(t, n)
	if err := os.RemoveAll(outside); err != nil {
		t.Fatal(err)
	}

	t.Chdir(t.TempDir())
	sluice(t, "restore", withFlags).expect(t, 0, "dvr-store is still that of the original", "its own prefix", "is now a comment", "no longer uses ../recordings", "no longer uses "+at("data"))
	cfg, err := gateway.LoadFile(initConfig)
	if err != nil || cfg.DVRSize != 2e9 || len(cfg.TrustedProxies) != 2 || strings.Contains(contentOf(t, initConfig), outside) {
		t.Errorf("got %v and\n%s\nwant the flags, and no outside path", err, contentOf(t, initConfig))
	}
	if cfg.RecordKeep != 0 || !strings.Contains(contentOf(t, initConfig), "\n# record-keep:") {
		t.Errorf("got\n%s\nwant record-keep as a comment", contentOf(t, initConfig))
	}
	wantFiles(t, "files", "tls-cert.pem tls-key.pem webhook-endpoint-secrets-1.txt")
	if got := contentOf(t, "sluice.yaml.orig"); got != original {
		t.Errorf("got %q, want the original file", got)
	}

	t.Chdir(t.TempDir())
	sluice(t, "restore", plain).expect(t, 0)
	roomsOf(t, startConfigured(t).URL())("show show --insecure --token-file admin.txt").expect(t, 0)
	if _, err := os.Stat(outside); err == nil {
		t.Errorf("got %s, want nothing outside the directory", outside)
	}
}

func TestBackupOfClusterMembers(t *testing.T) {
	var dirs []string
	nodes := gatewaytest.StartNodes(t, 2, func(c *gateway.Config) { // the second does not vote
		dirs = append(dirs, c.Data)
	})
	roomsOf(t, nodes[1].URL())("create show").expect(t, 0)
	for i, dir := range dirs {
		roomsOf(t, nodes[i].URL())("show show").expect(t, 0)
		initWith(t, fmt.Sprintf("data: %q\nnode: n%d\ncluster: 127.0.0.1:0\njoin: %q\n", dir, i+1, nodes[0].ClusterAddress()))
		path := backUp(t)
		t.Chdir(t.TempDir())
		sluice(t, "restore", path).expect(t, 0, "rooms: 1,", "single-node cluster")
		n := startConfigured(t)
		fixture.AsNode(n).WaitReady(t)
		roomsOf(t, n.URL())("delete show --token-file admin.txt").expect(t, 0)
		stopNode(t, n)
	}
	roomsOf(t, nodes[0].URL())("show show").expect(t, 0) // the copies did not join the original
	stopNode(t, nodes[1])
	sluice(t, "backup", "--config", initConfig, "--data", dirs[1], "-o", "out").expect(t, 1, "back up a voter")
}

func TestBackupAndRestoreRefusals(t *testing.T) {
	initWith(t, "")
	config := contentOf(t, initConfig)
	backupTo := func(args ...string) result {
		return sluice(t, append([]string{"backup", "--config", initConfig, "-o"}, args...)...)
	}
	backupTo("out").expect(t, 1, "there is no registry")
	stopNode(t, startConfigured(t))
	sluice(t, "backup", "-o", "out").expect(t, 2, "add --config")
	backupTo(initConfig).expect(t, 1, "already exists")
	backupTo("-").expect(t, 2, "name of a file")
	backupTo("missing/out").expect(t, 1, "directory of missing/out")
	backupTo("out", "--secret-key-file", "lost.key").expect(t, 1, "secret-key-file", "lost.key")
	path := backUp(t)
	sluice(t, "restore", path).expect(t, 1, "in an empty directory")
	wantFiles(t, ".", "admin.txt keys.txt sluice-data sluice.yaml")

	t.Chdir(t.TempDir())
	whole := []byte(contentOf(t, path))
	for _, at := range []int{len(whole) / 2, len(whole) - 8, len(whole) - 1} {
		flipped := slices.Clone(whole)
		flipped[at] ^= 0xff
		for _, content := range [][]byte{whole[:at], flipped} {
			fixture.WriteFile(t, "backup", string(content))
			sluice(t, "restore", "backup").expect(t, 1, "nothing was restored", "damaged or incomplete")
			wantFiles(t, ".", "backup")
		}
	}
	fixture.WriteFile(t, "backup", string(whole))
	sluice(t, "restore", "backup").expect(t, 0)
	wantFiles(t, ".", "admin.txt backup keys.txt sluice-data sluice.yaml")
	if got := contentOf(t, initConfig); got != config {
		t.Errorf("got %q, want the file unchanged", got)
	}
}

// TestRestoreOfAService uses the variables of the package and of the image, which run a node in its data directory.
func TestRestoreOfAService(t *testing.T) {
	state := t.TempDir()
	tokens := keyFile(t, "old-operator-key-0123456789 * all\n")
	initWith(t, "")
	fixture.WriteFile(t, initConfig, fmt.Sprintf("data: %q\nauth-token-file: %q\n", state, tokens))
	t.Setenv("SLUICE_TOKEN", "old-operator-key-0123456789")
	n := startConfigured(t)
	roomsOf(t, n.URL())("create show").expect(t, 0)
	stopNode(t, n)
	path := backUp(t)
	if err := errors.Join(os.RemoveAll(state), os.Mkdir(state, 0o700)); err != nil {
		t.Fatal(err)
	}

	elsewhere := t.TempDir()
	t.Chdir(elsewhere)
	sluice(t, "restore", path).expect(t, 0, "data is now sluice-data")
	sluice(t, loopbackFlags(t, "--data", elsewhere, "--config", initConfig)...).expect(t, 1, "would start empty")

	t.Chdir(state) // the operator's shell lacks the unit's variables
	sluice(t, "restore", path).expect(t, 0, "SLUICE_CONFIG=")
	t.Setenv("SLUICE_DATA", state)
	n = startConfigured(t)
	roomsOf(t, n.URL())("list").expect(t, 0, "show")
	stopNode(t, n)

	var log strings.Builder
	cfg := gateway.Config{Data: state, AuthTokenFile: keyFile(t, "a-key-of-the-new-installation * all\n")}
	if err := checkRestored(&cfg, slog.New(slog.NewTextHandler(&log, nil))); err != nil ||
		!strings.Contains(log.String(), "set SLUICE_CONFIG") || !strings.Contains(log.String(), "setting=auth-token-file") {
		t.Errorf("got %v and %q, want warnings about the unused configuration and key file", err, log.String())
	}

	volume := t.TempDir()
	t.Chdir(volume)
	t.Setenv("SLUICE_DATA", volume)
	sluice(t, "restore", path).expect(t, 0, "SLUICE_CONFIG=")
	roomsOf(t, startConfigured(t).URL())("list").expect(t, 0, "show")
}
