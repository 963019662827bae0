//go:build linux

package cli

import (
	"bufio"
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestSystemdNotifications(t *testing.T) {
	for name, c := range map[string]struct {
		flags []string
		want  []string // the first line of each message before the stop
	}{
		"single node":   {nil, []string{"STATUS=Waiting for the registry", "READY=1"}},
		"without peers": {[]string{"--cluster", "127.0.0.1:0", "--join", "127.0.0.1:1", "--bootstrap-expect", "3"}, []string{"STATUS=Waiting for the registry"}},
	} {
		t.Run(name, func(t *testing.T) {
			systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram"}) // gets an abstract name
			if err != nil {
				t.Fatal(err)
			}
			defer systemd.Close()
			t.Setenv("NOTIFY_SOCKET", systemd.LocalAddr().String())
			expect := func(want string) {
				t.Helper()
				buf := make([]byte, 256)
				_ = systemd.SetReadDeadline(time.Now().Add(testwait.HangGuard))
				n, err := systemd.Read(buf)
				for err == nil && strings.HasPrefix(string(buf[:n]), "FDSTORE=") { // package systemd tests these
					n, err = systemd.Read(buf)
				}
				if got, _, _ := strings.Cut(string(buf[:n]), "\n"); err != nil || got != want {
					t.Errorf("got %q, %v, want %q", got, err, want)
				}
			}
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			done := make(chan error)
			go func() { done <- run(ctx, loopbackFlags(t, c.flags...), io.Discard, io.Discard) }()
			for _, want := range c.want {
				expect(want)
			}
			stop()
			expect("STOPPING=1")
			if err := <-done; err != nil {
				t.Error(err)
			}
		})
	}
}

// A FIFO as the token file holds the node in its startup until the test has sent SIGHUP.
func TestHangupDuringStartupReloads(t *testing.T) {
	t.Parallel()
	const keys = "long-enough-key * all\n"
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := syscall.Mkfifo(tokens, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := mainProcess(t, loopbackFlags(t, "--auth-token-file", tokens)...)
	log, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // killed when the test's context ends
	var fifo *os.File
	testwait.Eventually(t, "the node reads its token file", func() bool {
		fifo, err = os.OpenFile(tokens, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return err == nil
	})
	if err := os.Rename(configFile(t, keys), tokens); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	_, _ = fifo.WriteString(keys) // fails if the signal has ended the node
	fifo.Close()
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if strings.Contains(lines.Text(), "configuration reloaded") {
			return
		}
	}
	t.Error("the node exited, want it to reload")
}

func TestRecordingReserveIsCheckedAtStartup(t *testing.T) {
	t.Parallel()
	const warning = "lower --record-min-free"
	if log := startupLog(t, "--record-min-free", "900TiB"); !strings.Contains(log, warning) {
		t.Errorf("got %s, want a warning about the reserve", log)
	}
	if log := startupLog(t, "--record-min-free", "1KiB"); strings.Contains(log, warning) {
		t.Errorf("got %s, want no warning about the reserve", log)
	}
}
