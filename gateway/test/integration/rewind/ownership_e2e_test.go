//go:build e2e

package rewind_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/simstore"
)

func TestE2ERaiseOfKeepOutlastsTheRegistry(t *testing.T) {
	_, withStore := startStore(t)
	sim.Run(t, func(t *testing.T) { loseARaise(newSite(t, withStore).start(t), false) })
}

// TestE2EStoppingLeavesTheNotes stops before the first sweep that could write them.
func TestE2EStoppingLeavesTheNotes(t *testing.T) {
	s3, withStore := startStore(t)
	sim.Run(t, func(t *testing.T) {
		s := newSite(t, withStore).start(t)
		s.create(briefRoom)
		backup := s.backUp()
		s.show(0)
		s.Set(dvrRoom)
		s.cfg.DVRDir = t.TempDir()
		s.restore(backup)
		if s3.Objects("installations") == nil {
			t.Error("the prefix has no marker")
		}
		time.Sleep(16*time.Minute + 10*time.Second) // until just after a sweep
		s.WantText(s.Call("", http.MethodGet, "/v1/rooms/demo", operator, ""), "Orphaned")
		s.Call("", http.MethodPost, adoptPath, operator, "")
		s.wantFrames(operator, "0-89")
		time.Sleep(6 * time.Second)
		if room := s.Call("", http.MethodGet, "/v1/rooms/demo", operator, "").Body; strings.Contains(room, "Orphaned") {
			t.Errorf("got %s, want no warning after the adoption", room)
		}
	})
}

// TestE2ERaiseIsNotedBeforeItsResponse raises keep while the only chunk is still open.
func TestE2ERaiseIsNotedBeforeItsResponse(t *testing.T) {
	s3, withStore := startStore(t)
	sim.Run(t, func(t *testing.T) {
		s := newSite(t, withStore).start(t)
		s.create(briefRoom)
		s.publish(0)
		s.Set(`{"dvr":{"keep":120}}`)
		s.Set(dvrRoom)
		if s3.Objects("_3600") == nil {
			t.Error("the store has no note")
		}
		time.Sleep(2 * time.Second)
		newSite(t, withStore).start(t)
		time.Sleep(time.Second)
		if s3.Objects("_3600") == nil {
			t.Error("another installation has deleted the note")
		}
	})
}

func TestE2EMissingPrefixIsReported(t *testing.T) {
	_, withStore := startStore(t)
	sim.Run(t, func(t *testing.T) {
		s := newSite(t, withStore).start(t)
		s.create(dvrRoom)
		s.show(0)
		time.Sleep(time.Minute)
		s.stop()
		s.cfg.DVRStore += "/mistyped"
		s.start(t)
		time.Sleep(time.Second)
		s.wantLog("WARN", "lacks the marker")
	})
}

func TestE2ESecondInstallationDeletesOnlyItsOwn(t *testing.T) {
	s3, withStore := startStore(t)
	sim.Run(t, func(t *testing.T) {
		production := newSite(t, withStore).start(t)
		production.create(`{"name":"demo","hls":true,"dvr":{"keep":420}}`)
		production.show(0)
		objects := s3.Objects("demo")

		staging := newSite(t, withStore).start(t)
		staging.create(briefRoom)
		staging.show(1000)
		time.Sleep(2 * time.Minute)
		staging.Call("", http.MethodDelete, "/v1/rooms/demo", operator, "")
		time.Sleep(2 * time.Minute)
		if got := s3.Objects("demo"); len(got) == 0 || !slices.Equal(got, objects) {
			t.Fatalf("got the objects %v, want those of production: %v", got, objects)
		}
		production.wantFrames(operator, "0-89")
		staging.wantLog("WARN", "another installation")
		staging.Call("store-foreign", http.MethodDelete, orphanPath, operator, "")
		if production.storage(operator).Store.Foreign || !staging.storage(operator).Store.Foreign {
			t.Error("want the prefix foreign only for staging")
		}

		production.stop()
		time.Sleep(16 * time.Minute)
		if got := s3.Objects("demo"); !slices.Equal(got, objects) {
			t.Fatalf("got the objects %v, want nothing to expire in a foreign prefix", got)
		}
		staging.Call("", http.MethodPost, "/v1/storage/adopt", operator, "")
		time.Sleep(2 * time.Minute)
		if got := s3.Objects(""); got != nil {
			t.Errorf("got the objects %v, want the orphans of an adopted prefix to expire", got)
		}
	})
}

func TestE2EOrderOutlastsARestart(t *testing.T) {
	s3, withStore := startStore(t)
	sim.Run(t, func(t *testing.T) {
		s := newSite(t, withStore).start(t)
		s.create(dvrRoom)
		s.show(0)
		s.Call("", http.MethodDelete, "/v1/rooms/demo", operator, "")
		s.stop()
		if s3.Objects("demo") == nil {
			t.Fatal("the order was carried out before the restart")
		}
		s.start(t)
		time.Sleep(2 * time.Minute)
		if got := s3.Objects(""); got != nil {
			t.Errorf("got the objects %v of a deleted room", got)
		}
	})
}

func TestE2EStoppingUploadsOrWarns(t *testing.T) {
	s3, withStore := startStore(t)
	sim.Run(t, func(t *testing.T) {
		s := newSite(t, withStore).start(t)
		s.create(dvrRoom)
		s.publish(0)
		time.Sleep(2 * time.Second) // for the last part
		s.stop()
		s.cfg.DVRDir = t.TempDir() // a container without a volume
		s.start(t).wantFrames(operator, "0-89")

		s3.Fail(simstore.Any)
		s.publish(1000)
		s.stop()
		s.wantLog("WARN", "not in the store yet")
	})
}

func TestE2EUploadedChunkCountsOnceAfterARestart(t *testing.T) {
	_, withStore := startStore(t)
	sim.Run(t, func(t *testing.T) {
		s := newSite(t, withStore).start(t)
		s.create(dvrRoom)
		s.show(0)
		time.Sleep(time.Minute)
		want := s.storage(operator).Items
		s.stop()
		s.wantOnDisk("0-89")
		s.start(t)
		time.Sleep(time.Second)
		if got := s.storage(operator).Items; !slices.Equal(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
