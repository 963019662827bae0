//go:build e2e

package picture

import (
	"fmt"
	"hash/crc32"
	"math"
	"sync"
	"testing"
)

// in returns the world for a subtest, which shares the nodes.
func (w world) in(t *testing.T) world {
	t.Helper()
	w.t = t
	return w
}

// newRoom creates a room for the test. label tells its rooms apart, and settings are JSON fields.
func (w world) newRoom(label, settings string) string {
	name := fmt.Sprintf("%s-%x", label, crc32.ChecksumIEEE([]byte(w.t.Name())))
	w.origin.CreateRoom(w.t, "", `{"name":"`+name+`",`+settings+`}`)
	return name
}

// sendUntilEnd sends in the background until the test ends.
func (p *publisher) sendUntilEnd() {
	var sending sync.WaitGroup
	p.t.Cleanup(sending.Wait)
	sending.Go(func() { p.send(p.t.Context(), math.MaxInt32) })
}
