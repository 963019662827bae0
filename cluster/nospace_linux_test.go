package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const fullDir = "SLUICE_TEST_FULL_DIR"

// TestNoSpaceChild is the child process of TestNoSpace. It is separate because the file
// size limit applies to a whole process.
func TestNoSpaceChild(t *testing.T) {
	dir := os.Getenv(fullDir)
	if dir == "" {
		return // not running as the child
	}
	signal.Ignore(syscall.SIGXFSZ) // writes then fail as on a full disk
	n, err := Open(t.Context(), Config{Node: "n1", Dir: dir, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer closeNode(t, n)
	createRooms(t, n, 0, 3)

	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &before); err != nil {
		t.Fatal(err)
	}
	small := before
	small.Cur = 256 << 10
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &small); err != nil {
		t.Fatal(err)
	}
	pad := string(make([]byte, 10<<10))
	committed := 3
	for i := 3; ; i++ {
		_, err := n.CreateRoom(t.Context(), Request{}, Room{Name: fmt.Sprintf("room-%03d", i), PasswordHash: pad})
		// If the log fills up first, raft keeps only the text of the error.
		if errors.Is(err, ErrNoLeader) && strings.Contains(err.Error(), syscall.EFBIG.Error()) {
			break
		}
		if err != nil || i > 200 {
			t.Fatalf("room %d: got %v, want the disk to fill up", i, err)
		}
		committed++
	}
	if got := len(n.Rooms("", 0)); got < committed || got > committed+1 {
		t.Errorf("reads while it is full: got %d rooms, want %d", got, committed)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &before); err != nil {
		t.Fatal(err)
	}
	testwait.Eventually(t, "a successful write", func() bool {
		_, err := n.CreateRoom(t.Context(), Request{ID: "again"}, Room{Name: "again"})
		return err == nil
	})
	fmt.Println("committed", committed)
}
