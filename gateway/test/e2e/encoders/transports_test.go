//go:build e2e && long && linux

package encoders_test

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4/pkg/media/oggwriter"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2EEncryptedTransports publishes by RTMPS, and by SRT with a passphrase and 5 % loss each way.
func TestE2EEncryptedTransports(t *testing.T) {
	t.Parallel()
	const passphrase = "a-long-passphrase"
	dir := t.TempDir()
	clip, raw, secret := filepath.Join(dir, "clip.mkv"), filepath.Join(dir, "clip.h264"), filepath.Join(dir, "passphrase")
	fixture.WriteFile(t, secret, passphrase)
	// Viewers get no audio from the time that the converter takes to start, which may be 20 s.
	recordingtest.FFmpeg(t, append(strings.Fields("-v error -f lavfi -i testsrc2=s=320x180:r=30 -f lavfi -i sine -t 31 "+
		"-c:v libx264 -preset ultrafast -g 30 -c:a aac"), clip)...)
	recordingtest.FFmpeg(t, "-v", "error", "-i", clip, "-c:v", "copy", raw)
	video, err := os.ReadFile(raw)
	if err != nil {
		t.Fatal(err)
	}
	for i, ffmpeg := range gatewaytest.FFmpegs(t) {
		for _, protocol := range []string{"rtmps", "srt"} {
			t.Run(fmt.Sprint(protocol, i), func(t *testing.T) {
				t.Parallel()
				address := testenv.FreeAddress(t)
				n := fixture.AsNode(gatewaytest.Start(t, fixture.WithCertificate(t), func(c *gateway.Config) {
					c.FFmpeg, c.RTMP, c.SRT, c.SRTPassphraseFile = ffmpeg, address, address, secret
				}))
				n.Client.Transport = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
				n.CreateRoom(t, "", `{"name":"demo","wait":true}`)
				send := func(output ...string) *gatewaytest.Process {
					args := append([]string{"-nostdin", "-v", "warning", "-re", "-i", clip, "-c", "copy"}, output...)
					return gatewaytest.StartProcess(t, "ffmpeg", exec.Command(ffmpeg, args...), nil)
				}
				v := gatewaytest.ViewBy(t, n.LocalURL(), "demo", gatewaytest.Way{HTTP: n.Client}, fixture.CodecNamed(t, "H264"), fixture.CodecNamed(t, "opus"))
				gatewaytest.Eventually(t, "the viewer is connected", func() bool { return v.PC.ConnectionState().String() == "connected" })
				if protocol == "rtmps" {
					send("-f", "flv", "-tls_verify", "0", "rtmps://"+address+"/demo")
					wantWholeClip(t, v, gatewaytest.LoopH264(video))
					return
				}
				const query = "?streamid=publish:demo&latency=1000000&connect_timeout=30000&passphrase=" + passphrase
				<-send("-f", "mpegts", "srt://"+address+query+"-wrong").Done()
				n.WaitMetric(t, `sluice_session_refused_total{cause="unauthorized",role="publisher"} 1`)

				relay := gatewaytest.NewUDPRelay(t, netip.MustParseAddrPort(address), 1, nil, nil)
				relay.Up.Set(gatewaytest.Impairment{Loss: 0.05})
				relay.Down.Set(gatewaytest.Impairment{Loss: 0.05})
				send("-f", "mpegts", "srt://"+relay.Addr.String()+query)
				wantWholeClip(t, v, gatewaytest.LoopH264(video))
				up := relay.Up.Counts()
				t.Logf("lost %d of %d datagrams", up.Lost, up.In)
				if up.Lost == 0 {
					t.Error("got no loss")
				}
			})
		}
	}
}

// wantWholeClip checks the first 10 s: each picture, and a tone without a gap. ffmpeg does not wait
// to repair the very end.
func wantWholeClip(t *testing.T, v *gatewaytest.Viewer, sent func(n int) []byte) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "audio.ogg")
	ogg, err := oggwriter.New(file, 48000, 2)
	if err != nil {
		t.Fatal(err)
	}
	lastNAL := func(b []byte) []byte { return bytes.TrimRight(b[bytes.LastIndex(b, []byte{0, 0, 1})+1:], "\x00") }
	var pictures, packets int
	defer func() { t.Logf("got %d pictures and %d audio packets", pictures, packets) }()
	for pictures < 300 || packets < 500 {
		f := fixture.NextFrame(t, v)
		if f.Codec == "opus" {
			packets++
			if err := ogg.WriteRTP(&rtp.Packet{Timestamp: uint32(960 * packets), Payload: f.Data}); err != nil {
				t.Fatal(err)
			}
			continue
		}
		pictures++
		if pictures <= 300 && !bytes.Equal(lastNAL(f.Data), lastNAL(sent(pictures-1))) {
			t.Fatalf("picture %d differs from the one sent", pictures)
		}
	}
	ogg.Close()
	log, err := exec.Command(recordingtest.Program(t), "-nostdin", "-i", file, "-af", "atrim=0.1:9.8,silencedetect=-40dB:0.01", "-f", "null", "-").CombinedOutput()
	if err != nil || bytes.Contains(log, []byte("silence_start")) {
		t.Errorf("got %v and this analysis, want a tone without a gap:\n%s", err, log)
	}
}
