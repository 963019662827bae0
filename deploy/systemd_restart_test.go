//go:build e2e && long && linux

package deploy_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestE2EUnitKeepsFFmpegPublishing(t *testing.T) {
	const frameRate = 30
	m := bootDebian(t, gatewaytest.Build(t), filepath.Join(gatewaytest.Root(t), "deploy/systemd/sluice.service"))
	m.run(`useradd --system --user-group sluice; install sluice /usr/local/bin; install -m 644 sluice.service /etc/systemd/system
		mkdir /etc/sluice; printf '%s\n' SLUICE_OPEN=true SLUICE_RECORD_MIN_FREE=0 >/etc/sluice/sluice.env; systemctl start sluice`)
	for room, tc := range map[string]struct {
		command   string
		mayBeLost int
	}{"restart": {"systemctl restart sluice", 0}, "kill": {"kill -9 $(" + showPID + ")", frameRate}} {
		create, err := m.ns.Client().Post(installedURL+"/v1/rooms", "application/json", strings.NewReader(`{"name":"`+room+`","record":"auto"}`))
		if err != nil || create.StatusCode != http.StatusCreated {
			t.Fatalf("create the room: %v, %v", create, err)
		}
		create.Body.Close()
		publisher := gatewaytest.StartFFmpeg(t, installedURL+"/whip/"+room, gatewaytest.FFmpegOptions{FPS: frameRate, Barcode: true, Namespace: m.ns})
		awaitFrame := func(n int) {
			gatewaytest.Eventually(t, fmt.Sprint("frame ", n), func() bool { return publisher.Frames() > n || !publisher.Running() })
		}
		awaitFrame(75) // early in a group of pictures, which has 60
		m.run(tc.command)
		awaitFrame(publisher.Frames() + 150)
		if !publisher.Running() {
			t.Fatalf("%s: ffmpeg has ended: %q", room, publisher.Output())
		}
		_ = publisher.Stop() // it reports the signal

		recorded := recordedFrames(t, m.ns, room)
		lost := slices.Max(recorded) + 1 - len(recorded)
		t.Logf("%s: %d of %d frames are lost", room, lost, publisher.Frames())
		if lost > tc.mayBeLost || slices.Max(recorded) < publisher.Frames()-frameRate {
			t.Errorf("%s: got the frames %v of %d, want at most %d lost", room, recorded, publisher.Frames(), tc.mayBeLost)
		}
	}
}

// recordedFrames stops a room's recordings, and returns the barcodes in them, in order and each once.
func recordedFrames(t *testing.T, ns *gatewaytest.Namespace, room string) (numbers []int) {
	t.Helper()
	var page struct{ Items []fixture.RecordingJSON }
	gatewaytest.Eventually(t, "finished recordings", func() bool {
		_, body := callNode(t, ns, http.MethodGet, installedURL+"/v1/rooms/"+room+"/recordings", "")
		if err := json.Unmarshal([]byte(body), &page); err != nil {
			t.Fatal(err)
		}
		callNode(t, ns, http.MethodPost, installedURL+"/v1/recordings/"+page.Items[len(page.Items)-1].ID+"/stop", "")
		return !slices.ContainsFunc(page.Items, func(r fixture.RecordingJSON) bool { return r.State != recording.Ready })
	})
	for _, r := range page.Items {
		for _, part := range r.Parts {
			_, media := callNode(t, ns, http.MethodGet, part.URL, "")
			file := filepath.Join(t.TempDir(), part.File)
			fixture.WriteFile(t, file, media)
			numbers = append(numbers, barcodesOf(t, file)...)
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

func barcodesOf(t *testing.T, file string) (numbers []int) {
	t.Helper()
	const cells = gatewaytest.BarcodeBits + 4
	rows := recordingtest.FFmpeg(t, "-v", "error", "-i", file, "-vf", fmt.Sprintf("crop=%d*24:24:0:0,scale=%[1]d:1:flags=area", cells),
		"-fps_mode", "passthrough", "-pix_fmt", "gray", "-f", "rawvideo", "-")
	for row := range slices.Chunk([]byte(rows), cells) {
		number := 0
		for bit := range gatewaytest.BarcodeBits {
			number |= int(row[bit+2]>>7) << bit
		}
		numbers = append(numbers, number)
	}
	return numbers
}
