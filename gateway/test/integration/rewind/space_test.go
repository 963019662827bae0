//go:build e2e

package rewind_test

import (
	"bytes"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// heavyVideo has about 300 KB in each second.
func heavyVideo() *recordingtest.Sender {
	video, padding := fixture.HLSVideo(), bytes.Repeat([]byte{'x'}, 10_000)
	video.Edit = func(_ time.Duration, f *recordingtest.Frame) { f.Data = slices.Concat(f.Data, padding) }
	return video
}

func (s *site) fill(room, token string, length time.Duration) {
	s.Node.CreateRoom(s.T, token, strings.Replace(dvrRoom, "demo", room, 1))
	s.publishHeavy(room, token, length)
}

func (s *site) publishHeavy(room, token string, length time.Duration) {
	p := fixture.HLSPublish(s.T, s.Node, room, token, heavyVideo())
	time.Sleep(length)
	p.Close()
	time.Sleep(45 * time.Second)
}

func TestLargestTenantIsEvicted(t *testing.T) {
	t.Parallel()
	withDVR := func(room string) string { return strings.Replace(dvrRoom, "demo", room, 1) }
	for name, create := range map[string]func(s *site, room, tenant string){
		"it creates the rooms": func(s *site, room, tenant string) { s.Node.CreateRoom(s.T, tenant, withDVR(room)) },
		"its token lists the rooms": func(s *site, room, _ string) {
			claims := fixture.ClaimsWith("ann", "acme-0", auth.Admin)
			claims.Rooms = append(claims.Rooms, "acme-1", "acme-2", "acme-3", "acme-4", "acme-5", "acme-6", "acme-7")
			s.Node.CreateRoom(s.T, fixture.Mint(s.T, claims), withDVR(room))
		},
		"the operator turns dvr on": func(s *site, room, tenant string) {
			s.Node.CreateRoom(s.T, tenant, `{"name":"`+room+`"}`)
			s.Call("", http.MethodPatch, "/v1/rooms/"+room, operator, withDVR(room))
		},
		"a narrower token comes first": func(s *site, room, tenant string) {
			s.create(withDVR(room))
			s.Call("", http.MethodGet, "/v1/rooms/"+room, fixture.Mint(s.T, fixture.ClaimsWith("ann", room+"*", auth.Admin)), "")
			time.Sleep(time.Second)
			s.Call("", http.MethodGet, "/v1/rooms/"+room, tenant, "")
		},
	} {
		t.Run(name, func(t *testing.T) { testLargestTenantIsEvicted(t, create) })
	}
}

func testLargestTenantIsEvicted(t *testing.T, create func(s *site, room, tenant string)) {
	t.Helper()
	sim.Run(t, func(t *testing.T) {
		s := newSite(t, func(c *gateway.Config) { c.DVRSize = 8 << 20 }).start(t)
		s.fill("demo", operator, 8*time.Second)
		before := fixture.DVRSpans(t, s.Node, fixture.BearerOf(operator)...)
		var tenant string
		for i := range 8 {
			tenant = fixture.Mint(t, fixture.ClaimsWith(fmt.Sprint("user", i), "acme-*", auth.Admin, auth.Publish))
			room := fmt.Sprint("acme-", i)
			create(s, room, tenant)
			s.publishHeavy(room, operator, 3*time.Second)
		}
		if after := fixture.DVRSpans(t, s.Node, fixture.BearerOf(operator)...); !slices.Equal(after, before) {
			t.Errorf("got the camera's spans %v, want %v", after, before)
		}
		s.wantLog("WARN", "for lack of disk space", "room=acme-")
		if got := s.deletedSeconds("evicted"); got < 3 {
			t.Errorf("got %v evicted seconds, want at least one show", got)
		}
		s.WantText(s.Call("", http.MethodGet, "/v1/rooms", tenant, ""), "evicted for lack of disk space")
		all, own := s.storage(operator), s.storage(tenant)
		if len(all.Nodes) != 1 || len(own.Nodes) != 0 || len(own.Items) == 0 || !slices.Equal(own.Items, all.Items[:len(all.Items)-1]) {
			t.Errorf("got %+v for the tenant and %+v for the operator, want the camera and the node only in the latter", own, all)
		}
	})
}

// newSiteOn starts a node whose recordings and DVR video share a disk.
func newSiteOn(t *testing.T, disk string) *site {
	t.Helper()
	return newSite(t, fixture.WithRecording, func(c *gateway.Config) {
		c.DVRDir, c.RecordDir, c.RecordMinFree, c.DVRSize = filepath.Join(disk, "dvr"), filepath.Join(disk, "recordings"), 2<<20, 1<<30
	}).start(t)
}

// TestDVRYieldsToARecording records until the disk is full, with and without DVR video on it.
func TestDVRYieldsToARecording(t *testing.T) {
	t.Parallel()
	const space = 24 << 20
	record := func(stored time.Duration) (recorded, kept int64) {
		disk := testenv.SmallDisk(t, "26m")
		sim.Run(t, func(t *testing.T) {
			s := newSiteOn(t, disk)
			s.fill("demo", operator, stored)
			fixture.HLSPublish(t, s.Node, "show", operator, heavyVideo())
			s.Call("", http.MethodPost, "/v1/rooms/show/recordings", operator, "")
			time.Sleep(50 * time.Second)
			list := s.Call("", http.MethodGet, "/v1/rooms/show/recordings", operator, "")
			s.WantText(list, `"cause":"disk"`)
			recorded = fixture.Decode[struct{ Items []struct{ Bytes int64 } }](t, list).Items[0].Bytes
			for _, span := range fixture.DVRSpans(t, s.Node, fixture.BearerOf(operator)...) {
				kept += span.Bytes
			}
		})
		return recorded, kept
	}
	alone, _ := record(0)
	if beside, kept := record(58 * time.Second); beside < alone-space/10 || kept == 0 {
		t.Errorf("got a recording of %d bytes beside %d of DVR, want the %d of an empty disk less DVR's floor", beside, kept, alone)
	}
}

// TestNewVideoReplacesOldOnATinyDisk has space for two and a half pieces.
func TestNewVideoReplacesOldOnATinyDisk(t *testing.T) {
	t.Parallel()
	disk := testenv.SmallDisk(t, "7m")
	sim.Run(t, func(t *testing.T) {
		s, start := newSiteOn(t, disk), time.Now()
		s.fill("demo", operator, 35*time.Second)
		spans := fixture.DVRSpans(t, s.Node, fixture.BearerOf(operator)...)
		lost := fixture.HLSMetric(s.Node.Metrics(t), `sluice_dvr_lost_seconds_total{cause="disk"}`)
		if len(spans) == 0 || spans[0].From.Sub(start) < 20*time.Second || lost > 7 {
			t.Errorf("got the spans %v and %v lost seconds, want the end of the show, and at most one piece lost", spans, lost)
		}
	})
}

func TestTombstonesCountInTheTenantsShare(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		s := newSite(t).start(t)
		s.Node.SetRegistryQuota(1 << 10)
		tenant := fixture.Mint(t, fixture.ClaimsWith("tenant", "demo*", auth.Admin))
		s.Node.CreateRoom(t, tenant, dvrRoom)
		s.Node.CreateRoom(t, tenant, `{"name":"demo2","hls":true}`)
		s.show(0)
		for range 30 {
			time.Sleep(time.Second)
			s.Node.DoJSON(t, http.MethodPatch, "/v1/rooms/demo2", tenant, `{"dvr":{}}`)
			s.Call("", http.MethodPatch, "/v1/rooms/demo2", tenant, `{"dvr":null}`)
		}
		s.Call("registry-quota", http.MethodPatch, "/v1/rooms/demo2", tenant, `{"dvr":{}}`)
		s.Call("", http.MethodPatch, "/v1/rooms/demo", tenant, briefRoom)
		s.Call("", http.MethodDelete, "/v1/rooms/demo", tenant, "")
		time.Sleep(time.Second)
		s.wantOnDisk("")
	})
}
