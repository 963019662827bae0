package objectstore_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

// A server may respond to a range request with the whole object (RFC 9110 section
// 14.2). Its first bytes must not be returned for another offset.
func TestRangeIgnored(t *testing.T) {
	s := newFakeS3(t)
	s.setHook(func(_ http.ResponseWriter, r *http.Request) bool { r.Header.Del("Range"); return false })
	st := open(t, fastConfig(s.url))
	if _, err := st.Put(t.Context(), objectstore.Upload{Key: "k", File: write(t, "0123456789")}); err != nil {
		t.Fatal(err)
	}
	r, err := st.Open(t.Context(), "k")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || string(got) != "0123456789" {
		t.Errorf("from the start: got %q, %v", got, err)
	}
	if _, err := r.Seek(5, io.SeekStart); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); err == nil || len(got) != 0 {
		t.Errorf("from offset 5: got %q, %v; want an error", got, err)
	}
}
