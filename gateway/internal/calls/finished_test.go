package calls

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// largeCall has the most callees, with names that consist of one character.
func largeCall(n int, character string) Request {
	q := Request{From: "eve", Data: []byte(`{"a":"` + strings.Repeat("<", 1000) + `"}`), Authorize: func(context.Context, []string) error { return nil }}
	for i := range maxCallees {
		q.To = append(q.To, fmt.Sprint(n, "-", i, strings.Repeat(character, 120)))
	}
	return q
}

func (c *simCluster) storedBytes() (sum int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.state.entries {
		sum += len(e.Value)
	}
	return sum
}

func TestOneCallerCannotFillTheRegistry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, false)
		if _, err := c.nodes[0].Place(t.Context(), largeCall(0, `"`)); problemType(err) != "field-invalid" {
			t.Errorf("a call that grows by escaping: got %v, want field-invalid", err)
		}
		placed := 0
		for i := range 200 {
			if _, err := c.nodes[i%3].Place(t.Context(), largeCall(i, "<")); err == nil {
				placed++
			} else if problemType(err) != "too-many-calls" {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
		}
		if got := c.storedBytes(); placed < 50 || got > 520<<10 {
			t.Errorf("got %d calls in %d bytes, want at least 50 in at most 520 KiB", placed, got)
		}
		call, err := c.nodes[0].call("ann", "bob")
		if err != nil {
			t.Fatal(err)
		}
		c.nodes[0].kill() // the others purge its calls
		time.Sleep(retention - time.Second)
		c.nodes[1].wantState(t, call, Unavailable)
		time.Sleep(10 * time.Second)
		if got := c.storedBytes(); got > 0 {
			t.Errorf("got %d bytes after the retention, want none", got)
		}
		if _, err := c.nodes[1].Place(t.Context(), largeCall(0, "<")); err != nil {
			t.Errorf("after the retention: %v", err)
		}
	})
}
