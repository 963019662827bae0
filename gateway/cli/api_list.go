package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/sluicemedia/sluice/internal/base/printable"
)

// pageFlags holds the flags of a command that prints a list.
type pageFlags struct {
	Limit  int    `placeholder:"N" env:"-" help:"Print at most N items, and the cursor of the rest. By default, all are printed."`
	Cursor string `placeholder:"TEXT" env:"-" help:"Continue a list that --limit cut off."`
}

const (
	pageSize = 100 // so many rooms with the longest member lists fit maxResponseSize
	maxPages = 10_000
)

// listPage is one or more pages of a list, in the form of the API.
type listPage struct {
	Items       []json.RawMessage `json:"items"`
	Next        *string           `json:"next"`
	Unreachable []string          `json:"unreachable,omitempty"`
}

// fetchList requests pages until the list ends or has flags.Limit items.
func (a *apiClient) fetchList(ctx context.Context, path string, query url.Values, flags pageFlags) (*listPage, error) {
	if flags.Limit < 0 {
		return nil, &statusError{statusNotRun, errors.New("--limit must be 0 or more")}
	}
	all := &listPage{Items: []json.RawMessage{}, Next: &flags.Cursor}
	for range maxPages {
		size := pageSize
		if flags.Limit > 0 {
			size = min(size, flags.Limit-len(all.Items))
		}
		if all.Next == nil || size <= 0 {
			break
		}
		query.Set("limit", strconv.Itoa(size))
		if *all.Next != "" {
			query.Set("cursor", *all.Next)
		}
		text, err := a.call(ctx, http.MethodGet, path+"?"+query.Encode(), nil)
		if err != nil {
			return nil, err
		}
		var page listPage
		if err := decodeResponse(text, &page); err != nil {
			return nil, err
		}
		if page.Items == nil || page.Next != nil && *page.Next == *all.Next {
			return nil, &statusError{statusNotRun, errors.New("the response is not the next page of a list; is --url a sluice node?")}
		}
		all.Items, all.Next = append(all.Items, page.Items...), page.Next
		all.Unreachable = slices.Compact(slices.Sorted(slices.Values(append(all.Unreachable, page.Unreachable...))))
	}
	return all, nil
}

// tableRow is an item of a list.
type tableRow interface {
	header() []string
	cells() []string
}

// printList prints a list as JSON, or as a table of T. A list that lacks the items of
// unreachable nodes is printed too, but is an error.
func printList[T tableRow](list *listPage, asJSON bool, stdout, stderr io.Writer) error {
	var err error
	if asJSON {
		err = json.NewEncoder(stdout).Encode(list)
	} else {
		err = writeItems[T](stdout, list.Items)
	}
	if err == nil && list.Next != nil && !asJSON {
		_, err = fmt.Fprintf(stderr, "There are more items: continue with --cursor=%s\n", printable.String(*list.Next))
	}
	return cmp.Or(err, list.checkComplete())
}

// checkComplete returns an error if the list lacks the items of unreachable nodes.
func (list *listPage) checkComplete() error {
	if len(list.Unreachable) > 0 {
		return fmt.Errorf("the list is incomplete, because these nodes did not respond: %s", printable.String(strings.Join(list.Unreachable, ", ")))
	}
	return nil
}

func writeItems[T tableRow](stdout io.Writer, items []json.RawMessage) error {
	var zero T
	rows := [][]string{zero.header()}
	for _, text := range items {
		var item T
		if err := decodeResponse(text, &item); err != nil {
			return err
		}
		rows = append(rows, item.cells())
	}
	return writeTable(stdout, rows)
}

// writeTable is like writeColumns, but shows an empty cell as "-" so that every row has
// the same number of fields.
func writeTable(stdout io.Writer, rows [][]string) error {
	for _, row := range rows {
		for i, cell := range row {
			row[i] = cmp.Or(cell, "-")
		}
	}
	return writeColumns(stdout, rows)
}

// writeColumns escapes the cells of rows, and aligns them in columns.
func writeColumns(stdout io.Writer, rows [][]string) error {
	var table strings.Builder
	for _, row := range rows {
		for i, cell := range row {
			row[i] = printable.String(cell)
		}
		table.WriteString(strings.Join(row, "\t") + "\n")
	}
	w := tabwriter.NewWriter(stdout, 0, 0, 2, ' ', 0)
	_, err := io.WriteString(w, table.String())
	return errors.Join(err, w.Flush())
}
