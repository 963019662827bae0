package httpx

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"sync"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/acceptenc"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// The number of items on a page.
const (
	defaultLimit = 200
	maxLimit     = 1000
)

// Page is one page of a list.
type Page[T any] struct {
	Items []T     `json:"items"`
	Next  *string `json:"next"` // the cursor of the next page; null on the last
	// Unreachable lists the nodes whose items are missing.
	Unreachable []string `json:"unreachable,omitempty"`
}

// Cursor returns the cursor of the page that follows the item with the given key.
// Unlike an offset, it stays correct when items are added or removed.
func Cursor(key string) *string { return new(base64.RawURLEncoding.EncodeToString([]byte(key))) }

// ParsePage returns the page size that r asks for, and the key after which the page begins.
func ParsePage(r *http.Request) (limit int, after string, err error) {
	limit = defaultLimit
	query := r.URL.Query()
	if text := query.Get("limit"); text != "" {
		limit, err = strconv.Atoi(text)
		if err != nil || limit < 1 || limit > maxLimit {
			return 0, "", problem.New("query-malformed")
		}
	}
	key, err := base64.RawURLEncoding.DecodeString(query.Get("cursor"))
	if err != nil {
		return 0, "", problem.New("query-malformed")
	}
	return limit, string(key), nil
}

// WritePage sorts items by their unique keys and responds with the page that r asks for.
func WritePage[T any](w http.ResponseWriter, r *http.Request, items []T, key func(T) string, unreachable ...string) error {
	return WritePageAs(w, r, items, key, func(item T) T { return item }, unreachable...)
}

// WritePageAs is like WritePage, but converts the items on the page with view.
func WritePageAs[T, V any](w http.ResponseWriter, r *http.Request, items []T, key func(T) string, view func(T) V, unreachable ...string) error {
	return WritePageIn(w, r, items, key, view, func(page Page[V]) any {
		page.Unreachable = unreachable
		return page
	})
}

// WritePageIn is like WritePageAs, but responds with the result of wrap, which must begin with the
// fields of the page.
func WritePageIn[T, V any](w http.ResponseWriter, r *http.Request, items []T, key func(T) string, view func(T) V, wrap func(Page[V]) any) error {
	limit, after, err := ParsePage(r)
	if err != nil {
		return err
	}
	if err := ChargeBody(w, len(items)*int(reflect.TypeFor[T]().Size())); err != nil {
		return err
	}
	slices.SortFunc(items, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
	first, found := slices.BinarySearchFunc(items, after, func(item T, after string) int { return cmp.Compare(key(item), after) })
	if found {
		first++
	}
	items = items[first:]
	page := Page[V]{Items: []V{}}
	if len(items) > limit {
		items = items[:limit]
		page.Next = Cursor(key(items[limit-1]))
	}
	empty, err := jsonbody.Marshal(wrap(page))
	if err != nil {
		return fmt.Errorf("encode a page: %w", err)
	}
	parts, err := encodeItems(w, items, view)
	if err != nil {
		return err
	}
	at := bytes.IndexByte(empty, ']') // of the items
	isLarge := len(parts) > 1
	parts = slices.Concat([][]byte{empty[:at]}, parts, [][]byte{empty[at:]})
	if isLarge && acceptenc.Gzip(r.Header) {
		w.Header().Set("Content-Encoding", "gzip")
		parts = [][]byte{compress(parts)}
	}
	writeParts(w, http.StatusOK, NoStore, parts...)
	return nil
}

// compressors holds writers for compress, which are large.
var compressors = sync.Pool{New: func() any {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
	return w
}}

// compress returns the parts of a large page in the gzip format.
func compress(parts [][]byte) []byte {
	largePages.Lock()
	defer largePages.Unlock()
	var out bytes.Buffer
	w, _ := compressors.Get().(*gzip.Writer)
	defer compressors.Put(w)
	w.Reset(&out)
	for _, part := range parts {
		_, _ = w.Write(part) // writing to a buffer cannot fail
	}
	_ = w.Close()
	return out.Bytes()
}

// partSize is how many bytes of a page are encoded before they are charged. A page can have
// megabytes, so requests that arrive together must give way before their pages are complete.
const partSize = 32 << 10

// largePages lets pages take turns after their first part. Hundreds of goroutines that encode at
// once would delay all media.
var largePages sync.Mutex

// encodeItems returns the elements of a JSON array in parts, which it charges to w.
func encodeItems[T, V any](w http.ResponseWriter, items []T, view func(T) V) (parts [][]byte, err error) {
	encode := func(v V) ([]byte, error) {
		if len(parts) > 0 {
			largePages.Lock()
			defer largePages.Unlock()
		}
		return jsonbody.Marshal(&v)
	}
	var part []byte
	for i, item := range items {
		text, err := encode(view(item))
		if err != nil {
			return nil, fmt.Errorf("encode a page: %w", err)
		}
		if i > 0 {
			part = append(part, ',')
		}
		part = append(part, text...)
		if len(part) >= partSize || i == len(items)-1 {
			if err := ChargeBody(w, cap(part)); err != nil {
				return nil, err
			}
			parts, part = append(parts, part), nil
		}
	}
	return parts, nil
}
