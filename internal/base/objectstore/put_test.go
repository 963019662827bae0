package objectstore_test

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

func write(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "f.json")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func fastConfig(url string) objectstore.Config {
	cfg := config(url)
	cfg.MinWait, cfg.MaxWait = time.Millisecond, 4*time.Millisecond
	return cfg
}

func TestPut(t *testing.T) {
	s := newFakeS3(t)
	st := open(t, fastConfig(s.url))
	u := objectstore.Upload{Key: "room/1/m.json", File: write(t, "hello"), Type: "application/json"}
	const path, sum = "/bucket/p/room/1/m.json", "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824"
	for range 2 { // the second Put finds the object
		o, err := st.Put(t.Context(), u)
		if err != nil || o.SHA256 != sum || o.Size != 5 || o.URL != "s3://bucket/p/room/1/m.json" || o.Proof != "md5" {
			t.Errorf("got %+v, %v", o, err)
		}
	}
	got := s.get(path)
	if string(got.data) != "hello" || got.header.Get("Content-Type") != u.Type || got.header.Get("X-Amz-Meta-Sha256") != sum {
		t.Errorf("stored %q with %v", got.data, got.header)
	}
	if n := s.count("PUT " + path); n != 1 {
		t.Errorf("got %d uploads, want 1", n)
	}
	if left, err := os.ReadDir(filepath.Dir(u.File)); err != nil || len(left) != 1 {
		t.Errorf("beside the file: %v, %v", left, err)
	}
	if err := os.WriteFile(u.File, []byte("other"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := st.Put(t.Context(), u); err != nil || string(s.get(path).data) != "other" {
		t.Errorf("a changed file: %q, %v", s.get(path).data, err)
	}
}

// TestPutReportsAndRetriesErrors checks that server errors are classified as refusals
// or as transient, and are retried either way.
func TestPutReportsAndRetriesErrors(t *testing.T) {
	for _, c := range []struct {
		status int
		code   string
		advice string // empty for a transient error
	}{
		{503, "SlowDown", ""},
		{500, "InternalError", ""},
		{403, "AccessDenied", "allowed"},
		{404, "NoSuchBucket", "create"},
		{403, "RequestTimeTooSkewed", "clock"},
		{403, "SignatureDoesNotMatch", "secret"},
		{400, "SomethingElse", "SomethingElse"},
		{400, "BadDigest", ""},
	} {
		t.Run(c.code, func(t *testing.T) {
			s := newFakeS3(t)
			refusals := 3
			s.setHook(func(w http.ResponseWriter, r *http.Request) bool {
				if r.Method != http.MethodPut || refusals == 0 {
					return false
				}
				refusals--
				writeS3Error(w, c.status, c.code)
				return true
			})
			var failures []error
			u := objectstore.Upload{Key: "k", File: write(t, "x"), Trouble: func(err error, _ time.Duration) { failures = append(failures, err) }}
			if _, err := open(t, fastConfig(s.url)).Put(t.Context(), u); err != nil || len(failures) != 3 {
				t.Fatalf("got %v after %d failures, want success after 3", err, len(failures))
			}
			var refused *objectstore.RefusedError
			if errors.As(failures[0], &refused) != (c.advice != "") || !strings.Contains(failures[0].Error(), c.advice) || strings.Contains(failures[0].Error(), "s3cret") {
				t.Errorf("got failure %v", failures[0])
			}
		})
	}
}

// TestServerWithoutChecksumHeaders checks that the store stops sending checksum headers
// once the server has rejected them.
func TestServerWithoutChecksumHeaders(t *testing.T) {
	s := newFakeS3(t)
	s.setHook(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Header.Get("X-Amz-Checksum-Sha256") == "" {
			return false
		}
		writeS3Error(w, http.StatusNotImplemented, "NotImplemented")
		return true
	})
	st := open(t, fastConfig(s.url))
	for _, key := range []string{"a", "b"} {
		trouble := func(err error, _ time.Duration) {
			t.Errorf("got the failure %v, want none: a caller may give up at the first", err)
		}
		if _, err := st.Put(t.Context(), objectstore.Upload{Key: key, File: write(t, key), Trouble: trouble}); err != nil {
			t.Fatal(err)
		}
	}
	if a, b := s.count("PUT /bucket/p/a"), s.count("PUT /bucket/p/b"); a != 2 || b != 1 {
		t.Errorf("sent %d and %d times, want 2 and 1", a, b)
	}
}

func TestPutStopsRetrying(t *testing.T) {
	s := newFakeS3(t)
	st := open(t, fastConfig(s.url))
	if _, err := st.Put(t.Context(), objectstore.Upload{Key: "k", File: filepath.Join(t.TempDir(), "none")}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a file: %v", err)
	}
	s.setHook(func(w http.ResponseWriter, _ *http.Request) bool { writeS3Error(w, 503, "SlowDown"); return true })
	ctx, cancel := context.WithCancel(t.Context())
	u := objectstore.Upload{Key: "k", File: write(t, "x")}
	u.Trouble = func(error, time.Duration) {
		if _, err := st.Put(t.Context(), u); !errors.Is(err, objectstore.ErrBusy) {
			t.Errorf("concurrent Put: got %v, want ErrBusy", err)
		}
		cancel()
	}
	if _, err := st.Put(ctx, u); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
