//go:build e2e && long && linux

package media_test

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/base/ffmpegcmd"
)

// The start page's WHIP command survives large keyframes on a link that, unlike loopback, lets ffmpeg's socket buffer fill.
func TestE2EPrintedFFmpegCommand(t *testing.T) {
	lab := gatewaytest.NewLab(t)
	server, client := lab.Namespace("server"), lab.Namespace("client")
	lab.Veth("wan", server, netip.MustParsePrefix("10.78.0.1/24"), client, netip.MustParsePrefix("10.78.0.2/24"))
	shape := client.Command(t.Context(), gatewaytest.Tool(t, "tc"), strings.Fields("qdisc add dev wan root tbf rate 10mbit burst 32k limit 2m")...)
	if out, err := shape.CombinedOutput(); err != nil {
		t.Fatalf("tc: %v: %s", err, out)
	}
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Host: "10.78.0.1", Namespace: server, Flags: []string{"--open"}})
	command := strings.Join(ffmpegcmd.Publish("FILE", "any", node.URL+"/whip/demo"), " ")
	dir := t.TempDir()
	harness.FFmpeg(t, "-f", "lavfi", "-i", "testsrc2=s=1280x720:r=30,noise=alls=20", "-f", "lavfi", "-i", "sine", "-t", "3",
		"-c:v", "libx264", "-preset", "ultrafast", "-crf", "18", "-f", "mp4", filepath.Join(dir, "FILE"))

	publish := client.Command(t.Context(), "sh", "-c", command)
	publish.Dir = dir
	publish.Env = append(os.Environ(), "PATH="+filepath.Dir(gatewaytest.Tool(t, "ffmpeg"))+":"+os.Getenv("PATH"))
	if out, err := publish.CombinedOutput(); err != nil || !strings.Contains(string(out), "frame=   90") {
		t.Fatalf("%s: got %v, want all 90 frames sent\n%s", command, err, out)
	}
}
