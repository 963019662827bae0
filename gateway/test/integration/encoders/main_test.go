//go:build e2e

// Package encoders_test tests publishing by other protocols than WHIP.
package encoders_test

import (
	"context"
	"encoding/binary"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtmp"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	admin     = "all-admin-key"
	viewer    = "watch-key-1"
	frameTime = 20 * time.Millisecond
	gop       = 100 // frames
)

var (
	opus = &bridge.Format{Codec: frames.Opus, Rate: 48000, Channels: 2}
	pcma = &bridge.Format{Codec: frames.PCMA, Rate: 8000, Channels: 1}
	aac  = &bridge.Format{Codec: bridge.AAC, Rate: 48000, Channels: 2, Config: []byte{0x11, 0x90}}
	h264 = &bridge.Format{Video: true, Codec: frames.H264, ParameterSets: [][]byte{{0x67, 0x42, 0xe0, 0x1f, 0xda, 0x0a, 0x36, 0x40}, {0x68, 0xce, 0x3c, 0x80}}}
)

// connect asks to publish in the room "demo" by RTMP. key may begin with a publication and a slash.
func connect(t *testing.T, n fixture.Node, key string, audio, video *bridge.Format) (bridge.Writer, error) {
	t.Helper()
	room := fixture.Decode[struct{ URLs map[string]string }](t, n.DoJSON(t, "GET", "/v1/rooms/demo", admin, ""))
	to, err := url.Parse(room.URLs["rtmp"])
	if err != nil || to.Host == "" {
		t.Fatalf("got the URLs %v, want one for RTMP", room.URLs)
	}
	if owner, _ := n.Registry().Owner("demo"); owner.Node != "" { // the owner has described the room
		to.Host = rtmpAddress(n.Registry().Self().Node)
	}
	if publication, rest, ok := strings.Cut(key, "/"); ok {
		to, key = to.JoinPath(publication), rest
	}
	allow, _ := dial.ParseAllow([]string{"127.0.0.1"})
	w, err := rtmp.Push(t.Context(), dial.New(dial.Config{Allow: allow, Env: sim.ClientEnv(t)}), bridge.Remote{URL: to, Secret: key}, audio, video)
	if err == nil {
		t.Cleanup(func() { _ = w.Close() })
	}
	return w, err
}

// frame returns frame n of a track, whose number gatewaytest.FrameNumber reads.
func frame(format *bridge.Format, n int) bridge.Frame {
	at := time.Duration(n) * frameTime
	f := bridge.Frame{Format: format, PTS: at, DTS: at, Key: n%gop == 0, Data: slices.Repeat([]byte{0xfc}, 155)}
	f.Data = append(f.Data, 0x80, 0x80, byte(n>>14)|0x80, byte(n>>7)|0x80, byte(n)|0x80)
	if format.Video {
		binary.BigEndian.PutUint32(f.Data, uint32(len(f.Data)-4))
		f.Data[4] = 0x41
		if f.Key {
			f.Data[4] = 0x65
		}
	}
	return f
}

// encoder sends frames in real time until it is disconnected.
type encoder struct {
	bridge.Writer
	done chan struct{}
}

func publish(t *testing.T, n fixture.Node, key string, audio, video *bridge.Format) encoder {
	t.Helper()
	w, err := connect(t, n, key, audio, video)
	if err != nil {
		t.Fatal(err)
	}
	return startEncoder(t, w, audio, video)
}

func startEncoder(t *testing.T, w bridge.Writer, audio, video *bridge.Format) encoder {
	t.Helper()
	e := encoder{w, make(chan struct{})}
	go func(ctx context.Context) {
		defer close(e.done)
		for i := 0; retry.Sleep(ctx, frameTime) == nil; i++ {
			for _, format := range []*bridge.Format{audio, video} {
				if format != nil && w.Write(frame(format, i)) != nil {
					return
				}
			}
		}
	}(t.Context())
	t.Cleanup(func() { _ = w.Close(); <-e.done })
	return e
}

// wantConnected checks the connection after a time.
func (e encoder) wantConnected(t *testing.T, after time.Duration, want bool) {
	t.Helper()
	connected := true
	select {
	case <-e.done:
		connected = false
	case <-time.After(after):
	}
	if connected != want {
		t.Fatalf("after %v: got connected = %t, want %t", after, connected, want)
	}
}

func watch(t *testing.T, n fixture.Node, codec string) *gatewaytest.Viewer {
	t.Helper()
	return gatewaytest.ViewBy(t, n.LocalURL(), "demo", gatewaytest.Way{Token: viewer}, fixture.CodecNamed(t, codec))
}

// received summarizes the frames that a viewer has received since the last call, up to now.
func received(t *testing.T, v *gatewaytest.Viewer) (missing int, pause time.Duration) {
	t.Helper()
	last := fixture.NextFrame(t, v)
	for len(v.Frames) > 0 {
		if f := <-v.Frames; f.Number > last.Number {
			missing, pause, last = missing+f.Number-last.Number-1, max(pause, f.At.Sub(last.At)), f
		}
	}
	return missing, max(pause, time.Since(last.At))
}

func wantEveryFrame(t *testing.T, v *gatewaytest.Viewer) {
	t.Helper()
	if missing, pause := received(t, v); missing > 0 || pause > 100*time.Millisecond {
		t.Errorf("got %d missing frames and a pause of %v, want none and at most 100 ms", missing, pause)
	}
}
