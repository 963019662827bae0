package objectstore_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

// TestWrongObject checks that an upload that the server accepted is repeated if the object differs.
func TestWrongObject(t *testing.T) {
	const path = "/bucket/p/k"
	for name, corrupt := range map[string]func(*fakeS3, http.Header){
		"missing":  func(s *fakeS3, _ http.Header) { delete(s.objects, path) },
		"size":     func(s *fakeS3, _ http.Header) { s.objects[path] = object{[]byte("he"), s.objects[path].header} },
		"metadata": func(s *fakeS3, _ http.Header) { s.objects[path].header.Del("X-Amz-Meta-Sha256") },
		"checksum": func(_ *fakeS3, h http.Header) { h.Set("X-Amz-Checksum-Sha256", "AAAA") },
	} {
		t.Run(name, func(t *testing.T) {
			s := newFakeS3(t)
			puts := 0
			s.setHook(func(w http.ResponseWriter, r *http.Request) bool {
				if r.Method == http.MethodPut {
					puts++
				} else if puts == 1 {
					corrupt(s, w.Header())
				}
				return false
			})
			var failure error
			u := objectstore.Upload{Key: "k", File: write(t, "hello"), Trouble: func(err error, _ time.Duration) { failure = err }}
			if _, err := open(t, fastConfig(s.url)).Put(t.Context(), u); err != nil {
				t.Fatal(err)
			}
			if _, is := errors.AsType[*objectstore.RefusedError](failure); !is || s.count("PUT "+path) != 2 {
				t.Errorf("got %v and %d uploads, want a refusal and 2", failure, s.count("PUT "+path))
			}
		})
	}
}

// TestReadBack checks that an object whose ETag proves nothing is compared by its content.
func TestReadBack(t *testing.T) {
	const path = "/bucket/p/k"
	for first, wantPuts := range map[string]int{"hello": 1, "jello": 2} {
		s := newFakeS3(t)
		puts := 0
		s.setHook(func(w http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodPut {
				puts++
			}
			if r.Method == http.MethodPut || puts != 1 {
				return false
			}
			w.Header().Set("X-Amz-Meta-Sha256", s.objects[path].header.Get("X-Amz-Meta-Sha256"))
			w.Header().Set("ETag", `"not-the-md5-of-the-file"`)
			http.ServeContent(w, r, "", time.Unix(1_700_000_000, 0), strings.NewReader(first))
			return true
		})
		_, err := open(t, fastConfig(s.url)).Put(t.Context(), objectstore.Upload{Key: "k", File: write(t, "hello")})
		if got := s.count("PUT " + path); err != nil || got != wantPuts {
			t.Errorf("stored as %q: got %d uploads (%v), want %d", first, got, err, wantPuts)
		}
	}
}
