package roomlog

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// While no owner is reachable, the queue stays within its memory by dropping events of the
// rooms that have the most.
func TestFloodDisplacesOnlyItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logs, q := newTestQueue(map[string]string{})
		defer q.close()
		q.add("quiet", events.SessionJoined, sessionData("1"))
		const count, size = 600, 64 << 10
		large := events.Session{Name: strings.Repeat("x", size)}
		for i := range count {
			q.add(fmt.Sprint("loud", i%3), events.SessionJoined, large)
		}
		q.add("quiet", events.SessionJoined, sessionData("2"))
		if _, lost := q.counts(); (count-lost)*size > 32<<20 {
			t.Errorf("got %d MiB in the queue, want at most 32", (count-lost)*size>>20)
		}
		logs.set("quiet", "b")
		time.Sleep(time.Second)
		logs.want(t, "b", "quiet session.joined 1", "quiet session.joined 2")
	})
}
