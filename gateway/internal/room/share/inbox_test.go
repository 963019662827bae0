package share

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/recording"
)

// testInbox gives an Inbox the changes that a registry would.
type testInbox struct {
	*Inbox
	t    *testing.T
	sent int
}

func newTestInbox(t *testing.T) *testInbox {
	t.Helper()
	x := &testInbox{t: t, Inbox: &Inbox{notices: map[string]*indexed{}, byIdentity: map[string][]*indexed{}}}
	x.cfg.Send = func(string, Recording) { x.sent++ }
	x.cfg.BaseURL = func() string { return "" }
	return x
}

func (x *testInbox) store(id, room string, age time.Duration, identities ...string) {
	ended := time.Now().Add(-age)
	value, err := json.Marshal(notice{Room: room, Started: recording.Time{Time: ended}, Identities: identities})
	if err != nil {
		x.t.Fatal(err)
	}
	x.Apply(cluster.Change{Kind: cluster.EntryPut, Entry: &cluster.Entry{Table: table, Key: id, Value: value, Expires: ended.Add(lifetime)}})
}

func (x *testInbox) wantSurplus(want ...string) {
	x.t.Helper()
	got := x.surplus()
	if !slices.Equal(got, want) {
		x.t.Errorf("got the surplus %v, want %v", got, want)
	}
	for _, id := range got {
		x.Apply(cluster.Change{Kind: cluster.EntryDeleted, Entry: &cluster.Entry{Table: table, Key: id}})
	}
}

func TestInboxListsRecentNoticesOnce(t *testing.T) {
	t.Parallel()
	x := newTestInbox(t)
	x.store("old", "a", 6*24*time.Hour, "ann")
	x.store("new", "a", time.Hour, "ann")
	x.store("new", "a", time.Hour, "ann") // as after a lost response
	x.store("expired", "a", lifetime, "ann")
	x.store("other", "a", time.Hour, "bob")
	list := x.List("ann", "", 10, func(string) bool { return false })
	if len(list) != 2 || list[0].ID != "new" || list[1].ID != "old" || x.sent != 4 {
		t.Errorf("got %+v after %d events, want new and old after 4", list, x.sent)
	}
}

func TestOldestNoticesGoBeyondTheCount(t *testing.T) {
	t.Parallel()
	x := newTestInbox(t)
	x.store("expired", "expired", lifetime, "ann")
	x.store("oldest", "oldest", 2*time.Hour, "ann")
	for i := range maxNotices - 1 {
		x.store(fmt.Sprint(i), fmt.Sprint("room", i), time.Hour, "ann")
	}
	x.wantSurplus()
	x.store("newest", "newest", 0, "ann")
	x.wantSurplus("oldest")
}

func TestFloodingRoomLosesItsOwnNotices(t *testing.T) {
	t.Parallel()
	x := newTestInbox(t)
	x.store("oldest", "quiet", 24*time.Hour, "ann")
	var crowd []string
	for i := range 256 {
		crowd = append(crowd, fmt.Sprint(strings.Repeat("x", 120), i))
	}
	for i := 0; x.total.bytes <= maxBytes; i++ {
		x.wantSurplus()
		x.store(fmt.Sprint(i), "flood", time.Hour-time.Duration(i)*time.Second, crowd...)
	}
	x.wantSurplus("0")
	x.wantSurplus()
}
