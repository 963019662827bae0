//go:build e2e

package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestStorageAndOrphans(t *testing.T) {
	t.Parallel()
	data, video, recordings := t.TempDir(), t.TempDir(), t.TempDir()
	withVideo := func(c *gateway.Config) { c.DVRDir = video }
	n := gatewaytest.Start(t, fixture.WithDVR, withVideo)
	rooms := roomsOf(t, n.URL())
	names := []string{"gate", "yard"}
	for _, name := range names {
		rooms("create --dvr 3h", name).expect(t, 0)
		gatewaytest.PublishClips(t, n.URL()+"/whip/"+name, gatewaytest.Way{}, fixture.HLSVideo())
	}
	awaitItems(t, n, "/v1/storage", len(names))
	if got := decodeOutput[listPage](t, sluice(t, "storage", "--json", "--url", n.URL())).Items; len(got) != len(names) {
		t.Errorf("got %s, want both rooms", got)
	}
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}

	fixture.SeedRecording(t, recordings, "n1", 1)
	n = gatewaytest.Start(t, fixture.WithDVR, withVideo, func(c *gateway.Config) { c.Data, c.RecordDir = data, recordings })
	rooms = roomsOf(t, n.URL())
	sluice(t, "storage", "--url", n.URL()).expect(t, 0, "FREE-IN-DVR-DIR", "gate", "KiB", "sluice rooms dvr adopt ROOM")
	list := decodeOutput[struct{ Items []roomStorage }](t, sluice(t, "storage", "--json", "--url", n.URL())).Items
	if len(list) != 3 || list[0].Recordings.Count != 1 || list[0].Exists || list[1].Orphans.Bytes == 0 {
		t.Errorf("got %+v, want the recording of a deleted room, and two rooms with orphans", list)
	}
	gatewaytest.Eventually(t, "the node has noted its orphans", func() bool {
		text, _ := os.ReadFile(filepath.Join(data, "dvr-orphans.txt"))
		return len(text) > 0
	})
	for _, target := range []string{n.URL(), "--data=" + data} {
		result := sluice(t, "doctor", "--json", "--ffmpeg=off", target)
		result.expect(t, result.status, "hidden for these rooms: gate, yard") // its other checks depend on the machine
	}

	rooms("dvr adopt gate").expect(t, 1, "sluice rooms create gate")
	rooms("create gate").expect(t, 0)
	rooms("dvr adopt gate").expect(t, 0, "adopted", "keeps 3h")
	rooms("dvr list gate").expect(t, 0, "locked")
	rooms("dvr erase-orphans gate").expect(t, 1, "no orphaned")
	rooms("dvr erase-orphans yard").expect(t, 0, "erased")
	sluice(t, "storage", "adopt", "--url", n.URL()).expect(t, 1, "no --dvr-store")
}
