package objectstore_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"
)

// TestSweepPages checks that Sweep follows a truncated listing, and ignores uploads
// outside its prefix even if the server lists them.
func TestSweepPages(t *testing.T) {
	const page = `<ListMultipartUploadsResult><IsTruncated>%t</IsTruncated><NextKeyMarker>%[2]s</NextKeyMarker>
<Upload><Key>%[2]s</Key><UploadId>1</UploadId><Initiated>2020-01-01T00:00:00Z</Initiated></Upload></ListMultipartUploadsResult>`
	next := map[string]string{"": "other/a", "other/a": "p/a", "p/a": "p/b"}
	s := newFakeS3(t)
	s.setHook(func(w http.ResponseWriter, r *http.Request) bool {
		if !r.URL.Query().Has("uploads") {
			return false
		}
		key := next[r.URL.Query().Get("key-marker")]
		fmt.Fprintf(w, page, next[key] != "", key)
		return true
	})
	if n, err := open(t, fastConfig(s.url)).Sweep(t.Context(), time.Hour); n != 2 || err != nil {
		t.Errorf("got %d, %v; want 2", n, err)
	}
	for key, want := range map[string]int{"other/a": 0, "p/a": 1, "p/b": 1} {
		if got := s.count("DELETE /bucket/" + key); got != want {
			t.Errorf("%s: aborted %d times, want %d", key, got, want)
		}
	}
}
