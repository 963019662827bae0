package gateway

import (
	"testing"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

func TestRecordingsLeaveTheReserve(t *testing.T) {
	for dir, want := range map[string]int64{"": diskspace.Reserve, "data/films": diskspace.Reserve, "database": 0} {
		c := Config{Data: "data", RecordDir: dir}
		if got := c.archive().MinFree; got != want {
			t.Errorf("--record-dir %q: got %d bytes to keep free, want %d", dir, got, want)
		}
	}
}
