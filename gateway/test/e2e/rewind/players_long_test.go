//go:build e2e && long && linux

package rewind_test

import (
	"bytes"
	"fmt"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// desktopOptions make each player write its pictures as PNG and its sound as 16-bit samples, into its working directory.
var desktopOptions = map[string]string{
	"vlc": `-I dummy --ignore-config --no-dbus --no-metadata-network-access --avcodec-hw=none --play-and-exit --no-osd --no-drop-late-frames --no-skip-frames
		-V dummy --video-filter=scene --scene-ratio=1 --scene-path=. -A afile --audiofile-file=sound --no-audiofile-wav`,
	"mpv": `--no-config --ytdl=no --msg-level=all=warn --vo=image --vo-image-format=png --vo-image-png-compression=1 --ao=pcm --ao-pcm-file=sound --ao-pcm-waveheader=no --audio-format=s16`,
}

// desktopPlayer is a running VLC or mpv.
type desktopPlayer struct {
	*gatewaytest.Process
	t      *testing.T
	dir    string
	frames []int // the numbers of the pictures that have been read
}

func (s show) startDesktopPlayer(name, path string) *desktopPlayer {
	s.t.Helper()
	dir, err := os.MkdirTemp("", name) // another user cannot reach t.TempDir
	if err == nil {
		err = os.Chmod(dir, 0o777)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	args := slices.Concat([]string{gatewaytest.Tool(s.t, name)}, strings.Fields(desktopOptions[name]), []string{s.URL + path})
	if os.Geteuid() == 0 { // VLC runs only for an ordinary user
		args = append([]string{gatewaytest.Tool(s.t, "setpriv"), "--reuid=65534", "--regid=65534", "--clear-groups"}, args...)
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir}
	p := &desktopPlayer{Process: gatewaytest.StartProcess(s.t, name+" "+path[:4], cmd, nil), t: s.t, dir: dir}
	s.t.Cleanup(func() { s.t.Logf("%s showed the frames %v", p.Name, p.frames) })
	return p
}

// readFrames reads and removes the pictures that are complete.
func (p *desktopPlayer) readFrames() {
	const cell = 24
	files, _ := filepath.Glob(filepath.Join(p.dir, "*.png")) // the pattern is valid
	for _, file := range files {
		data, _ := os.ReadFile(file) // Decode fails too
		picture, err := png.Decode(bytes.NewReader(data))
		if err != nil || os.Remove(file) != nil {
			return
		}
		number := 0
		for bit := range gatewaytest.BarcodeBits {
			_, green, _, _ := picture.At((bit+2)*cell+cell/2, cell/2).RGBA()
			number |= int(green>>15) << bit
		}
		p.frames = append(p.frames, number)
	}
}

// awaitFrame waits for a frame with a number, or one of the next 500.
func (p *desktopPlayer) awaitFrame(number int) {
	p.t.Helper()
	testwait.Eventually(p.t, fmt.Sprintf("%s shows the frame %d", p.Name, number), func() bool {
		p.readFrames()
		return slices.ContainsFunc(p.frames, func(n int) bool { return n >= number && n < number+500 })
	})
}

func (p *desktopPlayer) awaitSound() {
	p.t.Helper()
	testwait.Eventually(p.t, p.Name+" plays a tone", func() bool {
		samples, _ := os.ReadFile(filepath.Join(p.dir, "sound")) // it may not exist yet
		return len(samples)-bytes.Count(samples, []byte{0})-bytes.Count(samples, []byte{0xff}) > 50_000
	})
}

// The encoder returns with another size and profile, and only then has a tone.
func TestE2EDesktopPlayersOutlastAReconnect(t *testing.T) {
	const first, second = 1000, 2000
	s := startShow(t, `"public":true,"transcode":"off"`)
	encode := func(number, height int, audio, preset string) func() {
		return s.encode(fmt.Sprintf(`-re -f lavfi -i color=size=416x%d:rate=%d -re -f lavfi -i %s -vf %s -c:v libx264 -preset %s -tune zerolatency -pix_fmt yuv420p -g %[2]d -c:a aac -ac 1`,
			height, fps, audio, gatewaytest.BarcodeFilter(number), preset))
	}
	start := func(path string) []*desktopPlayer {
		return []*desktopPlayer{s.startDesktopPlayer("vlc", path), s.startDesktopPlayer("mpv", path)}
	}
	stop := encode(first, 64, "anullsrc", "ultrafast")
	stored := s.awaitStored(1, time.Second)
	players := start("/hls/show/index.m3u8")
	for _, p := range players {
		p.awaitFrame(first)
	}
	stop()
	<-time.After(4 * time.Second) // the outage
	encode(second, 96, "sine", "veryfast")
	for _, p := range players {
		p.awaitFrame(second)
		p.awaitFrame(second + 8*fps)
		p.awaitSound()
		_ = p.Stop(syscall.SIGKILL, testwait.HangGuard) // it reports the signal
	}

	for _, p := range start("/dvr/show/index.m3u8?from=5m&to=now") {
		p.awaitFrame(first)
		checkFrame(t, p.Name+" starts", p.frames[0], stored.first)
		p.awaitFrame(second)
		p.awaitFrame(second + 7*fps)
		p.awaitSound()
	}
}
