//go:build e2e

package objectstore_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/iotest"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
)

func (r *fixture) reader() *objectstore.Reader {
	r.t.Helper()
	reader, err := r.store.Open(r.t.Context(), r.upload.Key)
	must(r.t, err)
	r.t.Cleanup(func() { reader.Close() })
	return reader
}

// wantRest reads to the end, and compares that with the file from an offset on.
func (r *fixture) wantRest(reader io.Reader, from int) {
	r.t.Helper()
	if got, err := io.ReadAll(reader); err != nil || !bytes.Equal(got, r.data[from:]) {
		r.t.Errorf("got %d bytes, %v; want the file's last %d", len(got), err, len(r.data)-from)
	}
}

func TestE2EReaderRanges(t *testing.T) {
	r := newFixture(t, twoParts)
	o := r.put()
	reader := r.reader()
	if reader.Size != o.Size || reader.ETag != o.ETag || reader.Type != r.upload.Type || reader.ModTime.IsZero() {
		t.Errorf("got %+v for %+v", reader, o)
	}
	ranges := [][2]int{{0, 0}, {twoParts - 1, twoParts - 1}, {partSize - 5, partSize + 5}, {7, twoParts - 1}}
	for _, span := range ranges {
		req, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
		req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", span[0], span[1]))
		w.Header().Set("Content-Type", reader.Type)
		http.ServeContent(w, req, "", reader.ModTime, reader)
		if w.Code != http.StatusPartialContent || !bytes.Equal(w.Body.Bytes(), r.data[span[0]:span[1]+1]) {
			t.Errorf("range %v: got status %d and %d bytes, want 206 and the file's", span, w.Code, w.Body.Len())
		}
	}
	for _, size := range []int{0, 1, 100} {
		r.fill(size)
		r.put()
		must(t, iotest.TestReader(r.reader(), r.data))
	}
	t.Logf("%d ranges equal to the file's", len(ranges))
}

func TestE2EReaderResumes(t *testing.T) {
	r := newFixture(t, 1<<20)
	r.put()
	reader := r.reader()
	r.Down()
	if _, err := io.ReadAll(reader); err == nil || errors.Is(err, io.EOF) {
		t.Errorf("server down: got %v, want an error that is not the end of the file", err)
	}
	r.Up()
	r.Inject(func(q storetest.Request) storetest.Fault { return when(q.N <= 5, storetest.CutResponse) })
	r.wantRest(reader, 0)
	r.wantCount(storetest.GetObject, 6)
	t.Logf("5 connections cut: %d bytes equal after %d requests", len(r.data), r.Count(storetest.GetObject))
}

// TestE2EReaderObjectChanges checks that a reader never returns bytes of another version of its object.
func TestE2EReaderObjectChanges(t *testing.T) {
	r := newFixture(t, 1000)
	r.put()
	reader := r.reader()
	r.fill(1000)
	r.put()
	got, err := io.ReadAll(reader)
	if len(got) != 0 || !refused(err) {
		t.Errorf("replaced: got %d bytes, %v; want a refusal", len(got), err)
	}
	must(t, r.store.Delete(t.Context(), r.upload.Key))
	if _, err := r.store.Open(t.Context(), r.upload.Key); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("deleted: got %v, want fs.ErrNotExist", err)
	}
	t.Logf("%d bytes read of a replaced object", len(got))
}
