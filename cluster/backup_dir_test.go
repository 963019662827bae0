package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
)

func TestBackupDirDuringWrites(t *testing.T) {
	dir := t.TempDir()
	if err := BackupDir(t.Context(), dir, t.TempDir(), io.Discard); !errors.Is(err, ErrNotFound) {
		t.Errorf("an empty directory: got %v, want ErrNotFound", err)
	}
	n := open(t, dir)
	var created atomic.Int64
	var done atomic.Bool
	result := make(chan error)
	go func() {
		var err error
		for i := 1; i <= 300 && err == nil; i++ {
			_, err = n.CreateRoom(t.Context(), Request{}, Room{Name: fmt.Sprint("room-", i)})
			created.Add(1)
			if err == nil && i%40 == 0 {
				err = n.raft.Snapshot().Error()
			}
		}
		done.Store(true)
		result <- err
	}()
	for isLast := false; !isLast; {
		isLast = done.Load()
		want := int(created.Load())
		var backup bytes.Buffer
		backupErr := BackupDir(t.Context(), dir, t.TempDir(), &backup)
		got, err := RestoreBackup(t.TempDir(), &backup)
		if backupErr != nil || err != nil || got.Rooms < want || !got.Verified {
			t.Errorf("got %+v, %v, %v, want at least %d rooms", got, backupErr, err, want)
		}
	}
	if err := <-result; err != nil {
		t.Fatal(err)
	}
}
