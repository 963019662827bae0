//go:build e2e

package objectstore_test

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
)

const (
	partSize = 8 << 20
	twoParts = partSize + 1000
)

// fixture is a real server, a store that uses it, and a file of random bytes to upload.
type fixture struct {
	*storetest.Server
	t        *testing.T
	cfg      objectstore.Config
	store    *objectstore.Store
	upload   objectstore.Upload
	data     []byte
	failures []error // of the attempts of put
}

// newFixture also marks the test as parallel, because each test has its own server.
func newFixture(t *testing.T, size int) *fixture {
	t.Helper()
	t.Parallel()
	r := &fixture{Server: storetest.Start(t), t: t}
	r.cfg = fastConfig(r.URL)
	r.cfg.AccessKey, r.cfg.SecretKey = r.AccessKey, r.SecretKey
	r.store = open(t, r.cfg)
	r.upload = objectstore.Upload{Key: objectstore.Key("room", "id", "a.mp4"), File: filepath.Join(t.TempDir(), "a.mp4"), Type: "video/mp4"}
	r.fill(size)
	return r
}

// fill gives the file new content.
func (r *fixture) fill(size int) {
	r.t.Helper()
	r.data = make([]byte, size)
	rand.Read(r.data)
	must(r.t, os.WriteFile(r.upload.File, r.data, 0o600))
}

// put uploads the file and verifies the result.
func (r *fixture) put() objectstore.Object {
	r.t.Helper()
	u := r.upload
	u.Trouble = func(err error, _ time.Duration) {
		r.failures = append(r.failures, err)
		if len(r.failures) > 50 {
			r.t.Fatalf("the upload makes no progress: first %v; last %v", r.failures[0], err)
		}
	}
	o, err := r.store.Put(r.t.Context(), u)
	must(r.t, err)
	r.verify(o)
	return o
}

// verify requires that the object equals the file and that nothing else is left.
func (r *fixture) verify(o objectstore.Object) {
	r.t.Helper()
	got, want := sha256.Sum256(r.Object(r.upload.Key)), sha256.Sum256(r.data)
	if got != want || o.SHA256 != fmt.Sprintf("%x", want) || o.Size != int64(len(r.data)) {
		r.t.Fatalf("the object has SHA-256 %x, Put returned %+v, want %x", got, o, want)
	}
	r.wantUploads(0)
	r.wantNoNote()
}

// interrupt leaves an unfinished upload: it fails at the given part and is not retried.
func (r *fixture) interrupt(part int) {
	r.t.Helper()
	r.Inject(func(q storetest.Request) storetest.Fault { return when(q.Part == part, storetest.Fail) })
	defer r.Inject(nil)
	if err := firstFailure(r.t, r.store, r.upload); refused(err) {
		r.t.Fatal(err)
	}
}

// once injects a fault into the nth request of an operation.
func (r *fixture) once(op storetest.Op, n int, fault storetest.Fault) {
	r.Inject(func(q storetest.Request) storetest.Fault { return when(q.Op == op && q.N == n, fault) })
}

func (r *fixture) wantCount(op storetest.Op, want int) {
	r.t.Helper()
	if got := r.Count(op); got != want {
		r.t.Errorf("got %d %s requests, want %d; failures: %v", got, op, want, r.failures)
	}
}

func (r *fixture) wantUploads(want int) {
	r.t.Helper()
	if got := r.Uploads(); got != want {
		r.t.Fatalf("got %d unfinished uploads, want %d", got, want)
	}
}

func (r *fixture) wantNoNote() {
	r.t.Helper()
	if left, err := os.ReadDir(filepath.Dir(r.upload.File)); err != nil || len(left) != 1 {
		r.t.Errorf("got %v, %v in the directory, want only the file", left, err)
	}
}

// firstFailure cancels an upload after one attempt, and returns why that failed.
func firstFailure(t *testing.T, s *objectstore.Store, u objectstore.Upload) (first error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	u.Trouble = func(err error, _ time.Duration) { first = err; cancel() }
	if _, err := s.Put(ctx, u); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want a failed attempt", err)
	}
	return first
}

func when(condition bool, fault storetest.Fault) storetest.Fault {
	if condition {
		return fault
	}
	return storetest.Pass
}

func refused(err error) bool {
	_, is := errors.AsType[*objectstore.RefusedError](err)
	return is
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
