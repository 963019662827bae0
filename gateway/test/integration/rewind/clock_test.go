//go:build e2e

package rewind_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

const year = 365 * 24 * time.Hour

// runAt runs the node with its clock at an offset from a fixed date.
func (s *site) runAt(t *testing.T, offset time.Duration, use func()) {
	t.Helper()
	sim.RunAt(t, time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC).Add(offset), func(t *testing.T) {
		s.start(t)
		use()
	})
}

func TestWrongClockDeletesNothingAtOnce(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.runAt(t, 0, func() {
		s.create(dvrRoom)
		s.show(0)
	})
	s.runAt(t, year, func() {
		s.Set(`{"dvr":{"keep":7200}}`)
		time.Sleep(5 * time.Minute)
		s.wantFrames(operator, "")
	})
	s.runAt(t, 10*time.Minute, func() { s.wantFrames(operator, "0-89") })
	s.runAt(t, year, func() { // this time the clock is right
		time.Sleep(59 * time.Minute)
		s.wantOnDisk("0-89")
		time.Sleep(2 * time.Minute)
		s.wantOnDisk("")
	})
}

func TestErasureUnderAWrongClockSparesLaterVideo(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.runAt(t, 0, func() {
		s.create(dvrRoom)
		s.show(0)
	})
	s.runAt(t, year, func() { s.Call("", http.MethodDelete, fixture.DVRList, operator, "") })
	s.runAt(t, 10*time.Minute, func() {
		s.show(1000)
		s.wantFrames(operator, "1000-1089")
		s.wantOnDisk("1000-1089")
	})
}

func TestLowerKeepOutlastsAClockThatIsBehind(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.runAt(t, 0, func() {
		s.create(dvrRoom)
		s.Set(`{"dvr":{"keep":86400}}`)
		s.show(0)
	})
	s.runAt(t, 5*time.Hour, func() { // the deletion waits, because the clock is in doubt
		s.Set(`{"dvr":{"keep":600}}`)
		s.Set(`{"dvr":{"keep":86400}}`)
	})
	s.runAt(t, -year, func() { time.Sleep(2 * time.Minute) })
	s.runAt(t, 6*time.Hour, func() { s.wantFrames(operator, "") })
}

func TestLowerKeepUnderAWrongClockSparesLaterVideo(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.runAt(t, 0, func() { s.create(dvrRoom) })
	s.runAt(t, 10*time.Hour, func() { s.Set(`{"dvr":{"keep":600}}`) })
	s.runAt(t, time.Minute, func() { s.Set(`{"dvr":{"keep":86400}}`) })
	s.runAt(t, 5*time.Hour, func() { s.show(0) })
	s.runAt(t, 11*time.Hour, func() { s.wantFrames(operator, "0-89") })
}

// TestWriterSparesItsVideoFromAnOrderInTheFuture stops the node before the leader's next pass. Its
// record is that of a cluster whose clock has just been set back.
func TestWriterSparesItsVideoFromAnOrderInTheFuture(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.runAt(t, 0, func() { s.create(dvrRoom) })
	var misdated cluster.Entry
	s.runAt(t, 10*time.Hour, func() {
		s.Set(`{"dvr":{"keep":600}}`)
		s.Set(`{"dvr":{"keep":86400}}`)
		misdated = s.Node.Registry().Entries(dvrseries.Table, "", "", 0)[0]
	})
	s.runAt(t, 5*time.Hour, func() {
		time.Sleep(time.Second)
		misdated.Revision = 0
		if _, err := s.Node.Registry().PutEntry(s.T.Context(), cluster.Request{}, misdated); err != nil {
			s.T.Fatal(err)
		}
		s.show(0)
	})
	s.runAt(t, 11*time.Hour, func() { s.wantFrames(operator, "0-89") })
}

// TestRegistryFollowsACorrectedClock stores an entry that expires, as those that name a node's video do.
func TestRegistryFollowsACorrectedClock(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.runAt(t, year, func() { s.create(dvrRoom) })
	s.runAt(t, 0, func() {
		entry := cluster.Entry{Table: "table", Key: "key", Expires: time.Now().Add(time.Hour)}
		if _, err := s.Node.Registry().PutEntry(s.T.Context(), cluster.Request{}, entry); err != nil {
			s.T.Fatal(err)
		}
		s.Set(`{"title":"The next write removes what has expired"}`)
		if _, ok := s.Node.Registry().Entry(entry.Table, entry.Key); !ok {
			s.T.Error("the entry is gone an hour before it expires")
		}
	})
}
