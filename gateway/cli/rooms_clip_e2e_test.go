//go:build e2e

package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestClipContinuesAfterAChangeOfCodec(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithDVR)
		n.CreateRoom(t, "", `{"name":"show","hls":true,"dvr":{}}`)
		sendH264 := func() {
			publisher := fixture.HLSPublish(t, n, "show", "", fixture.HLSVideo())
			time.Sleep(10 * time.Second)
			publisher.Close()
		}
		sendH264()
		publisher := gatewaytest.Publish(t, n.URL(), "show", 30, fixture.CodecNamed(t, "VP9"))
		time.Sleep(10 * time.Second)
		publisher.Close(t)
		sendH264()
		time.Sleep(time.Minute)

		dir := t.TempDir()
		command := clipCmd{Room: "show", From: "5m", To: "now", Output: filepath.Join(dir, "goal.mp4")}
		if err := command.run(t.Context(), &apiClient{client: sim.Client(t), base: n.URL()}, io.Discard); err != nil {
			t.Fatal(err)
		}
		wantFiles(t, dir, "goal-2.mp4 goal-3.mp4 goal.mp4")
		for name, want := range map[string]string{"goal.mp4": "avc1", "goal-2.mp4": "vp09", "goal-3.mp4": "avc1"} {
			if content, err := os.ReadFile(filepath.Join(dir, name)); err != nil || !strings.Contains(string(content), want) {
				t.Errorf("%s: got %d bytes, %v, want a track of %s", name, len(content), err, want)
			}
		}
	})
}
