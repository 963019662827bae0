//go:build e2e && long && linux

package past_test

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// firstDVRRelease writes neither tombstones nor the owner of a prefix.
const firstDVRRelease = harness.FourthRelease

// TestE2EStoredVideoLastsUntilItIsDeleted takes the video of an earlier release through an upgrade,
// the loss of the registry, and a deletion that a crash interrupts.
func TestE2EStoredVideoLastsUntilItIsDeleted(t *testing.T) {
	s3, data := storetest.Start(t), filepath.Join(t.TempDir(), "data")
	t.Setenv("AWS_ACCESS_KEY_ID", s3.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", s3.SecretKey)
	released, current := harness.BuildRelease(t, firstDVRRelease), gatewaytest.Build(t)
	flags := []string{"--turn", "off", "--ffmpeg", "off", "--record-min-free", "0", "--data", data, "--dvr-store", s3.URL, "--record-region", "us-east-1"}
	start := func(program string) room {
		return room{Binary: gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Command: []string{program}, Flags: flags}), t: t}
	}
	countChunkFiles := func() int {
		return len(slices.DeleteFunc(s3.Objects(), func(key string) bool { return !strings.HasPrefix(key, "demo.") }))
	}

	// The first span ends up only in the store, and the second only on the disk.
	r := start(released)
	harness.Request(t, http.StatusCreated, "POST", r.URL+"/v1/rooms", `{"name":"demo",`+withDVR+`}`)
	r.storeSpanAndStop(0)
	r = start(released)
	testwait.Eventually(t, "the chunk is uploaded", func() bool { return countChunkFiles() == 2 })
	r.stopAndRemove(filepath.Join(data, "dvr"))
	s3.Inject(refuse(storetest.PutObject))
	start(released).storeSpanAndStop(10_000)
	r = start(released)
	want := r.playAll()
	if len(want) != 2 || len(want[0]) == 0 || len(want[1]) == 0 {
		t.Fatalf("got the frames %v, want two spans", want)
	}
	r.stopAndRemove()
	s3.Inject(nil)

	start(current).storeSpanAndStop(20_000)
	r = start(current)
	all := r.playAll()
	if len(all) != 3 || !slices.EqualFunc(all[:2], want, slices.Equal) || !slices.Contains(all[2], 20_000) {
		t.Fatalf("after the upgrade: got the frames %v, want %v and a new span", all, want)
	}
	want = all
	testwait.Eventually(t, "all chunks are uploaded", func() bool { return countChunkFiles() == 6 })
	r.stopAndRemove(filepath.Join(data, "registry"))

	r = start(current)
	harness.Request(t, http.StatusCreated, "POST", r.URL+"/v1/rooms", `{"name":"demo",`+withDVR+`}`)
	r.stopAndRemove()
	r = start(current) // a node sweeps when it starts
	if spans := r.spans(); len(spans) > 0 {
		t.Fatalf("got %+v, want no orphans to be listed", spans)
	}
	if out, err := exec.Command(current, "rooms", "dvr", "adopt", "demo", "--url", r.URL).CombinedOutput(); err != nil {
		t.Fatalf("adopt: %v\n%s", err, out)
	}
	if got := r.playAll(); !slices.EqualFunc(got, want, slices.Equal) {
		t.Fatalf("after the adoption: got the frames %v, want %v", got, want)
	}

	s3.Inject(refuse(storetest.DeleteObject)) // however fast the node is, the kill comes first
	harness.Request(t, http.StatusNoContent, "DELETE", r.URL+"/v1/rooms/demo", "")
	if err := r.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	<-r.Done()
	if countChunkFiles() != 6 {
		t.Fatalf("got the objects %v, want all chunks at the kill", s3.Objects())
	}
	s3.Inject(nil)
	start(current)
	testwait.Eventually(t, "the bucket is empty", func() bool { return len(s3.Objects()) == 0 })
}

func refuse(op storetest.Op) func(storetest.Request) storetest.Fault {
	return func(r storetest.Request) storetest.Fault {
		if r.Op == op {
			return storetest.Fail
		}
		return storetest.Pass
	}
}

// storeSpanAndStop publishes frames that are numbered from first on, until some are stored.
func (r room) storeSpanAndStop(first int) {
	r.t.Helper()
	began := time.Now()
	publisher := gatewaytest.PublishClips(r.t, r.URL+"/whip/demo", gatewaytest.Way{}, fixture.NumberedVideo(first))
	r.awaitStored(began, 3*time.Second)
	publisher.Close()
	r.stopAndRemove()
}

// stopAndRemove stops the node, and then removes any directories.
func (r room) stopAndRemove(dirs ...string) {
	r.t.Helper()
	if err := r.Stop(); err != nil {
		r.t.Fatal(err)
	}
	for _, dir := range dirs {
		if err := os.RemoveAll(dir); err != nil {
			r.t.Fatal(err)
		}
	}
}

// playAll returns the frame numbers in the clip of each span.
func (r room) playAll() (frames [][]int) {
	r.t.Helper()
	for _, span := range r.spans() {
		frames = append(frames, fixture.FrameNumbers(r.get(fixture.DVRClip+span.Query())))
	}
	return frames
}
