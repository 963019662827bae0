package objectstore_test

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"
)

// fakeS3 implements enough of S3 for small objects, to test behaviour that real servers
// rarely show. The tests with a real server have the build tag e2e.
type fakeS3 struct {
	url string

	mu      sync.Mutex
	objects map[string]object // by path
	calls   []string          // method and path
	// hook, if set, may write the response itself, and reports whether it did.
	hook func(http.ResponseWriter, *http.Request) bool
}

type object struct {
	data   []byte
	header http.Header // of the request that put it
}

func newFakeS3(t *testing.T) *fakeS3 {
	t.Helper()
	s := &fakeS3{objects: map[string]object{}}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.url = server.URL + "/bucket/p"
	return s
}

func (s *fakeS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, r.Method+" "+r.URL.Path)
	if s.hook != nil && s.hook(w, r) {
		return
	}
	o, exists := s.objects[r.URL.Path]
	switch sum := sha256.Sum256(body); {
	case r.URL.Query().Has("location"):
		fmt.Fprint(w, "<LocationConstraint></LocationConstraint>")
	case r.URL.Query().Has("uploads"):
		fmt.Fprint(w, "<ListMultipartUploadsResult></ListMultipartUploadsResult>")
	case r.Method == http.MethodPut && r.Header.Get("X-Amz-Content-Sha256") != hex.EncodeToString(sum[:]) && r.Header.Get("X-Amz-Content-Sha256") != "UNSIGNED-PAYLOAD":
		writeS3Error(w, http.StatusBadRequest, "XAmzContentSHA256Mismatch")
	case r.Method == http.MethodPut:
		s.objects[r.URL.Path] = object{body, r.Header}
	case r.Method == http.MethodDelete:
		delete(s.objects, r.URL.Path)
		w.WriteHeader(http.StatusNoContent)
	case !exists:
		writeS3Error(w, http.StatusNotFound, "NoSuchKey")
	default:
		w.Header().Set("Content-Type", o.header.Get("Content-Type"))
		w.Header().Set("X-Amz-Meta-Sha256", o.header.Get("X-Amz-Meta-Sha256"))
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, md5.Sum(o.data)))
		http.ServeContent(w, r, "", time.Unix(1_700_000_000, 0), bytes.NewReader(o.data))
	}
}

// writeS3Error writes an S3 error response.
func writeS3Error(w http.ResponseWriter, status int, code string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>injected</Message></Error>", code)
}

func (s *fakeS3) setHook(hook func(http.ResponseWriter, *http.Request) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = hook
}

func (s *fakeS3) count(call string) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.calls {
		if c == call {
			n++
		}
	}
	return n
}

func (s *fakeS3) get(path string) object {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.objects[path]
	o.data = slices.Clone(o.data)
	return o
}
