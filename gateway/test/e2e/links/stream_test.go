//go:build e2e && linux

package links_test

import (
	"encoding/binary"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/base/ffmpegcmd"
)

const (
	frameRate  = 30
	clipLength = 2 * time.Minute
)

// videoOptions returns those for 1 Mbit/s with numbered frames, and a flash in each second.
func videoOptions(gop int) string {
	flash := "drawbox=0:0:8:8:white:fill:enable='between(mod(n,30),15,20)'"
	return fmt.Sprintf("-t %.0f -vf %s,%s -pix_fmt yuv420p -g %d -keyint_min %[4]d -sc_threshold 0 -b:v 1000k -maxrate 1000k -bufsize 1000k",
		clipLength.Seconds(), gatewaytest.BarcodeFilter(0), flash, gop)
}

// encodeH264 returns a file with a keyframe every gop frames. Its Opus has a beep with each flash.
func encodeH264(t *testing.T, gop int) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "clip.mkv")
	harness.FFmpeg(t, append(strings.Fields("-f lavfi -i testsrc2=s=640x360:r=30 "+
		"-f lavfi -i aevalsrc='0.1*(random(0)-0.5)+0.8*sin(2*PI*1000*t)*between(mod(t,1),0.5,0.6)':s=48000 "+
		videoOptions(gop)+" -c:v libx264 -preset veryfast -profile:v baseline -tune zerolatency -c:a libopus -ac 2 -b:a 64k"), file)...)
	return file
}

// publisher starts a stream from a namespace to a WHIP URL.
type publisher func(t *testing.T, from *gatewaytest.Namespace, url string)

// ffmpegPublisher sends a file of encodeH264.
func ffmpegPublisher(file string) publisher {
	return func(t *testing.T, from *gatewaytest.Namespace, url string) {
		t.Helper()
		gatewaytest.StartProcess(t, "ffmpeg", from.Command(t.Context(), gatewaytest.Tool(t, "ffmpeg"), "-nostdin", "-v", "warning", "-re", "-i", file,
			"-c", "copy", "-ts_buffer_size", ffmpegcmd.SendBuffer, "-f", "whip", "-whip_flags", "dtls_active", url), nil)
	}
}

// wayFrom makes a client of this process connect from the publisher's namespace.
func wayFrom(t *testing.T, from *gatewaytest.Namespace) gatewaytest.Way {
	t.Helper()
	var conn net.PacketConn
	if err := from.Do(func() (err error) { conn, err = net.ListenPacket("udp4", publisherAddress+":0"); return err }); err != nil {
		t.Fatal(err)
	}
	mux, client := webrtc.NewICEUDPMux(nil, conn), from.Client()
	t.Cleanup(func() {
		client.CloseIdleConnections()
		_ = mux.Close()
	})
	return gatewaytest.Way{HTTP: client, Tune: func(s *webrtc.SettingEngine) {
		s.SetICEUDPMux(mux)
		s.SetIPFilter(func(net.IP) bool { return true })
	}}
}

// frameClock finds out from a publisher's packets when its frames are due.
type frameClock struct {
	mu             sync.Mutex // guards the fields below
	ssrc, firstRTP uint32
	zero           time.Time // when frame 0 was due
	newest         time.Duration
}

// observe takes a UDP payload.
func (c *frameClock) observe(packet []byte, _ gatewaytest.Fate) {
	const largerThanAudio = 700
	if len(packet) < largerThanAudio || packet[0]>>6 != 2 {
		return
	}
	timestamp, ssrc := binary.BigEndian.Uint32(packet[4:]), binary.BigEndian.Uint32(packet[8:])
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.zero.IsZero() {
		c.ssrc, c.firstRTP, c.zero = ssrc, timestamp, time.Now().Add(time.Hour)
	}
	age := time.Duration(timestamp-c.firstRTP) * time.Second / 90000
	if ssrc != c.ssrc || age > clipLength {
		return
	}
	c.newest = max(c.newest, age)
	if zero := time.Now().Add(-age); zero.Before(c.zero) {
		c.zero = zero
	}
}

// sent returns the length of the video so far.
func (c *frameClock) sent() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.newest
}

func (c *frameClock) due(frame int) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.zero.Add(time.Duration(frame) * time.Second / frameRate)
}
