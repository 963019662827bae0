package boltfile

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/bbolt"
)

func TestReplace(t *testing.T) {
	dir := t.TempDir()
	create := func(name string) *bbolt.DB {
		db, err := Open(filepath.Join(dir, name), time.Nanosecond)
		if err == nil {
			err = db.Update(func(tx *bbolt.Tx) error {
				_, err := tx.CreateBucket([]byte(name))
				return err
			})
		}
		if err != nil {
			t.Fatal(err)
		}
		return db
	}
	db := create("first")
	for _, name := range []string{"second", "third"} {
		var err error
		db, err = Replace(filepath.Join(dir, "first"), db, create(name))
		if err != nil {
			t.Fatal(err)
		}
		if err := db.Update(func(tx *bbolt.Tx) error { return tx.DeleteBucket([]byte(name)) }); err != nil {
			t.Errorf("got %v, want the writable contents of the %s file", err, name)
		}
	}
	if err := db.Close(); err != nil {
		t.Error(err)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 || files[0].Name() != "first" {
		t.Errorf("got %v and %v, want only the first name", files, err)
	}
}
