package restart

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

func openTestStore(t *testing.T, dir string) *Store {
	t.Helper()
	s, err := OpenStore(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestRangesNeverRepeat(t *testing.T) {
	dir := t.TempDir()
	first := openTestStore(t, dir).ranges()
	var highest uint32
	for process := range 3 {
		s := openTestStore(t, dir)
		var last uint32
		for range process + 1 {
			got, err := s.reserve(first, last)
			if err != nil || got <= highest {
				t.Fatalf("process %d: got %d, %v, want more than %d", process, got, err, highest)
			}
			last, highest = got, got
		}
		if shared, err := s.reserve(first, 0); shared != highest || err != nil {
			t.Errorf("another session: got %d, %v, want %d without a write", shared, err, highest)
		}
	}
}

func TestRecordsAreLostWithTheCountOfRanges(t *testing.T) {
	dir := t.TempDir()
	if err := openTestStore(t, dir).write(sessionFile("n.a"), "keys"); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	if got := readAll[string](openTestStore(t, dir), sessionPrefix, log); got[sessionFile("n.a")] != "keys" {
		t.Fatalf("got %q, want the record", got)
	}
	if err := os.Remove(filepath.Join(dir, Dir, nodeFile)); err != nil {
		t.Fatal(err)
	}
	got := readAll[string](openTestStore(t, dir), sessionPrefix, log)
	if files, err := os.ReadDir(filepath.Join(dir, Dir)); len(got) != 0 || len(files) != 1 {
		t.Errorf("got %q and the files %v, %v, want only %s", got, files, err, nodeFile)
	}
}

func TestPacketsSurviveACutLine(t *testing.T) {
	s := openTestStore(t, t.TempDir())
	const name = packetsPrefix + "node-1.abc-7"
	for i, text := range []string{"obsolete", "key", "delta"} {
		if err := s.writePackets(name, transport.CacheUpdate{Packets: [][]byte{[]byte(text)}, Replaces: i == 1}); err != nil {
			t.Fatal(err)
		}
	}
	whole, _ := os.ReadFile(filepath.Join(s.dir, name))
	if err := os.WriteFile(filepath.Join(s.dir, name), append(whole, `["Y3`...), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"key delta", ""} {
		if packets, err := s.takePackets(); err != nil || string(bytes.Join(packets["node-1.abc"].Packets, []byte(" "))) != want {
			t.Errorf("got %v, %v, want %q", packets, err, want)
		}
	}
}
