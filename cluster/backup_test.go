package cluster

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"
)

func TestRestoreDetectsDamage(t *testing.T) { simulate(t, testRestoreDetectsDamage) }

func testRestoreDetectsDamage(t *testing.T) {
	n := open(t, t.TempDir())
	if _, err := n.CreateRoom(t.Context(), Request{}, Room{Name: "board", PasswordHash: "argon"}); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Revoke(t.Context(), Request{}, Revocation{Identity: "mallory"}); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := n.Backup(func(int64) io.Writer { return &out }); err != nil {
		t.Fatal(err)
	}
	current, old := out.Bytes(), persist(t, n.machine) // an old backup is a bare state file
	flip := func(backup []byte, text string) []byte {
		return bytes.ReplaceAll(backup, []byte(text), append([]byte{text[0] ^ 1}, text[1:]...))
	}
	for name, backup := range map[string][]byte{
		"password hash":    flip(current, "argon"),
		"opening brace":    flip(current, `{"Name"`),
		"revoked identity": flip(current, "mallory"),
		"truncated":        current[:len(current)-1],
		"empty":            nil,
		"old, field name":  flip(old, "PasswordHash"),
		"old, brace":       flip(old, `{"Name"`),
		"old, room name":   flip(old, `board"`),
	} {
		if _, err := RestoreBackup(t.TempDir(), bytes.NewReader(backup)); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: got %v, want ErrDamaged", name, err)
		}
	}
	for verified, backup := range map[bool][]byte{true: current, false: old} {
		got, err := RestoreBackup(t.TempDir(), iotest.HalfReader(bytes.NewReader(backup)))
		if want := (BackupSummary{1, 1, verified}); err != nil || got != want {
			t.Errorf("got %+v, %v, want %+v", got, err, want)
		}
	}
	if err := newMachine(t, nil).adopt(bytes.NewReader(current)); err != nil {
		t.Errorf("a reader that ignores the checksum: %v", err)
	}
}

func restore(dir string, backup io.Reader) error {
	_, err := RestoreBackup(dir, backup)
	return err
}
