//go:build e2e

package rewind_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// recordUntilFull starts a new recording in some rooms whenever the full disk has ended one.
func (s *site) recordUntilFull(rooms int) {
	for i := range rooms {
		defer fixture.HLSPublish(s.T, s.Node, fmt.Sprint("show", i), operator, heavyVideo()).Close()
	}
	for range 120 / rooms {
		for i := range rooms {
			s.Node.DoJSON(s.T, http.MethodPost, fmt.Sprintf("/v1/rooms/show%d/recordings", i), operator, "")
		}
		time.Sleep(time.Second)
	}
	s.Call("disk-full", http.MethodPost, "/v1/rooms/show0/recordings", operator, "")
}

func TestE2ERecordingsLeaveTheFloor(t *testing.T) {
	t.Parallel()
	for _, rooms := range []int{1, 4} {
		disk := testenv.SmallDisk(t, "26m")
		sim.Run(t, func(t *testing.T) {
			s := newSiteOn(t, disk)
			s.fill("demo", operator, 3*time.Second)
			before := fixture.DVRSpans(t, s.Node, fixture.BearerOf(operator)...)
			if len(before) == 0 {
				t.Fatal("the camera has stored nothing")
			}
			s.recordUntilFull(rooms)
			if after := fixture.DVRSpans(t, s.Node, fixture.BearerOf(operator)...); !slices.Equal(after, before) {
				t.Errorf("%d rooms: got the camera's spans %v, want %v", rooms, after, before)
			}
		})
	}
}

func TestE2ERecordingsLeaveSpaceForALateCamera(t *testing.T) {
	t.Parallel()
	disk := testenv.SmallDisk(t, "26m")
	sim.Run(t, func(t *testing.T) {
		s := newSiteOn(t, disk)
		s.create(dvrRoom)
		s.recordUntilFull(2)
		s.publishHeavy("demo", operator, 3*time.Second)
		if spans := fixture.DVRSpans(t, s.Node, fixture.BearerOf(operator)...); len(spans) != 1 || spans[0].Bytes < 800_000 {
			t.Errorf("got the spans %v, want the whole show", spans)
		}
	})
}
