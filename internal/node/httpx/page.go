package httpx

import (
	"cmp"
	"encoding/base64"
	"net/http"
	"slices"
	"strconv"

	"github.com/sluicemedia/sluice/internal/node/problem"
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
	limit, after, err := ParsePage(r)
	if err != nil {
		return err
	}
	slices.SortFunc(items, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
	first, found := slices.BinarySearchFunc(items, after, func(item T, after string) int { return cmp.Compare(key(item), after) })
	if found {
		first++
	}
	items = items[first:]
	page := Page[V]{Items: make([]V, 0, min(limit, len(items))), Unreachable: unreachable}
	if len(items) > limit {
		items = items[:limit]
		page.Next = Cursor(key(items[limit-1]))
	}
	for _, item := range items {
		page.Items = append(page.Items, view(item))
	}
	return WriteJSON(w, http.StatusOK, page)
}
