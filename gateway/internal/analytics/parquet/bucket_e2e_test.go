//go:build e2e

package parquet

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
)

func bucketConfig(t *testing.T, s *storetest.Server) Config {
	t.Helper()
	return Config{Store: s.URL, AccessKey: s.AccessKey, SecretKey: s.SecretKey, Outbox: t.TempDir()}
}

// download copies the objects of a server to a directory.
func download(t *testing.T, s *storetest.Server) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for _, key := range s.Objects() {
		name := filepath.Join(dir, key)
		must(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, s.Object(key), 0o600)))
	}
	return dir
}

func TestBucketFaults(t *testing.T) {
	t.Parallel()
	s := storetest.StartInRegion(t, "eu-west-1")
	cfg := bucketConfig(t, s)
	count := 0
	for _, c := range []struct {
		fault storetest.Fault
		want  string // in the error
	}{
		{storetest.Deny, "the credentials must be allowed"},
		{storetest.CutRequest, "upload date=2026-03-01/"},
		{storetest.Corrupt, "checksum"},
		{storetest.LoseResponse, ""}, // the next attempt finds the object
	} {
		s.Inject(func(r storetest.Request) storetest.Fault {
			if r.Op == storetest.PutObject && strings.HasPrefix(r.Key, "date=") {
				return c.fault
			}
			return storetest.Pass
		})
		x := open(t, cfg)
		x.Put(event(count, time.Second))
		count++
		if err := x.Flush(t.Context()); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("fault %d: got %v, want %q", c.fault, err, c.want)
		}
		must(t, x.Close())
	}
	expectEvents(t, download(t, s), 0, count)
	expectEmptyOutbox(t, cfg.Outbox)
}

func TestStalledBucketDoesNotDelayClose(t *testing.T) {
	t.Parallel()
	s := storetest.Start(t)
	stalled := make(chan struct{}, 1)
	s.Inject(func(r storetest.Request) storetest.Fault {
		if r.Op != storetest.PutObject || !strings.HasPrefix(r.Key, "date=") {
			return storetest.Pass
		}
		stalled <- struct{}{}
		return storetest.Stall
	})
	cfg := bucketConfig(t, s)
	cfg.Interval = time.Nanosecond
	x := open(t, cfg)
	x.Put(event(0, 0))
	<-stalled
	x.Put(event(1, 0))
	must(t, x.Close())

	s.Inject(nil)
	x = open(t, cfg)
	must(t, errors.Join(x.Flush(t.Context()), x.Close()))
	expectEvents(t, download(t, s), 0, 2)
}

// Retention and deletion find the objects of recordings with Walk.
func TestRecordingsShareThePrefix(t *testing.T) {
	t.Parallel()
	s := storetest.Start(t)
	recordingConfig := objectstore.DefaultConfig()
	recordingConfig.URL, recordingConfig.AccessKey, recordingConfig.SecretKey = s.URL, s.AccessKey, s.SecretKey
	recordings, err := objectstore.Open(recordingConfig)
	must(t, err)
	defer recordings.Close()
	video := filepath.Join(t.TempDir(), "video")
	must(t, os.WriteFile(video, []byte("video"), 0o600))
	_, err = recordings.Put(t.Context(), objectstore.Upload{Key: objectstore.Key("date=2026-03-01", "id", "video"), File: video})
	must(t, err)

	// One level down, keys have as many segments as those of recordings.
	for _, below := range []string{"", "/analytics"} {
		cfg := bucketConfig(t, s)
		cfg.Store += below
		x := open(t, cfg)
		x.Put(event(0, 0))
		must(t, errors.Join(x.Flush(t.Context()), x.Close()))
	}
	if got := s.Objects(); len(got) != 3 {
		t.Fatalf("got %q, want the recording and two files", got)
	}
	must(t, recordings.Walk(t.Context(), "", "", func(o objectstore.Listed) error {
		return recordings.Delete(t.Context(), objectstore.Key(o.Room, o.ID, o.Name))
	}))
	_, err = recordings.Sweep(t.Context(), 0)
	must(t, err)
	if got := s.Objects(); len(got) != 2 || !strings.HasSuffix(got[0], ".parquet") || !strings.HasSuffix(got[1], ".parquet") {
		t.Errorf("got %q, want the two files", got)
	}
}
