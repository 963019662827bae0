package rtsp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"net/url"
	"os"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// testDialer connects on the test's network.
type testDialer struct {
	bridge.Dialer
	t *testing.T
}

func (d testDialer) DialContext(_ context.Context, _, address string) (net.Conn, error) {
	return sim.Dial(d.t, address)
}

func (d testDialer) Env() *env.Env { return sim.ClientEnv(d.t) }

func (testDialer) Resolve(_ context.Context, address string) (netip.AddrPort, error) {
	return netip.ParseAddrPort(address)
}

func remote(address, secret string) bridge.Remote {
	u, _ := url.Parse(address)
	return bridge.Remote{URL: u, Secret: secret}
}

func startCamera(t *testing.T, cfg camera.Config) *camera.Camera {
	t.Helper()
	l, err := sim.ClientEnv(t).ListenTCP("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return camera.Start(t, l, cfg)
}

func mustPull(t *testing.T, address string) bridge.Reader {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r, err := Pull(ctx, testDialer{t: t}, remote(address, ""))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	return r
}

func readAll(r bridge.Reader) (all []bridge.Frame, err error) {
	for {
		f, err := r.Read()
		if err != nil {
			return all, err
		}
		all = append(all, f)
	}
}

// The stream outlasts the session's timeout and the wrap of its timestamps.
func TestPull(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := mustPull(t, startCamera(t, camera.Config{Audio: true}).URL)
		var video bridge.Frame
		for video.PTS < 70*time.Second {
			f, err := r.Read()
			switch {
			case err != nil:
				t.Fatalf("after %v: %v", video.PTS, err)
			case !f.Format.Video:
				if video.PTS > time.Second && (f.PTS != video.PTS || f.Format.Codec != "PCMU") {
					t.Fatalf("got %s at %v, want PCMU at %v", f.Format.Codec, f.PTS, video.PTS)
				}
				continue
			case video.Data == nil && (!f.Key || !bytes.Contains(f.Data, f.Format.ParameterSets[0])):
				t.Fatalf("got %x first, want a keyframe with its SPS", f.Data)
			case video.Data != nil && f.PTS-video.PTS != camera.FrameInterval:
				t.Fatalf("got a frame at %v after one at %v", f.PTS, video.PTS)
			}
			video = f
		}
	})
}

func TestAudioPlaysWithoutKeyframe(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r, start := mustPull(t, startCamera(t, camera.Config{Audio: true, FirstKeyframe: time.Hour}).URL), time.Now()
		if _, err := r.Read(); err != nil || time.Since(start).Round(time.Second) != videoTimeout {
			t.Errorf("got %v after %v, want audio after %v", err, time.Since(start), videoTimeout)
		}
	})
}

func TestCredentials(t *testing.T) {
	const password = `p@ss/w#rd?%41 "ü\`
	for name, c := range map[string]struct {
		basic  bool
		user   *url.Userinfo
		secret string
		want   error
	}{
		"Digest in the URL": {user: url.UserPassword("admin", password)},
		"Digest in Secret":  {user: url.UserPassword("admin", "old"), secret: password},
		"Basic":             {basic: true, user: url.User("admin"), secret: password},
		"wrong":             {user: url.User("admin"), secret: "wrong", want: bridge.ErrUnauthorized},
		"none":              {want: bridge.ErrUnauthorized},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				cam := startCamera(t, camera.Config{User: "admin", Password: password, Basic: c.basic})
				from := remote(cam.URL+"?channel=1", c.secret)
				from.URL.User = c.user
				r, err := Pull(t.Context(), testDialer{t: t}, from)
				if err == nil {
					_, err = r.Read()
					r.Close()
				}
				time.Sleep(time.Second)
				if !errors.Is(err, c.want) || cam.Accepted() != 1 || cam.Connections() != 0 {
					t.Errorf("got %v with %d of %d connections open, want %v with 0 of 1", err, cam.Connections(), cam.Accepted(), c.want)
				}
			})
		})
	}
}

func TestEnd(t *testing.T) {
	for want, end := range map[error]func(*camera.Camera, bridge.Reader){
		io.EOF:                 func(c *camera.Camera, _ bridge.Reader) { c.Close() },
		os.ErrDeadlineExceeded: func(c *camera.Camera, _ bridge.Reader) { c.Stall(true) },
		net.ErrClosed:          func(_ *camera.Camera, r bridge.Reader) { r.Close() },
	} {
		sim.Run(t, func(t *testing.T) {
			cam := startCamera(t, camera.Config{})
			r, start := mustPull(t, cam.URL), time.Now()
			time.AfterFunc(time.Second, func() { end(cam, r) })
			if _, err := readAll(r); !errors.Is(err, want) || time.Since(start) > bridge.SilenceTimeout+2*time.Second {
				t.Errorf("got %v after %v, want %v", err, time.Since(start), want)
			}
			r.Close()
			time.Sleep(time.Second)
			if errors.Is(want, os.ErrDeadlineExceeded) && cam.Teardowns() != 1 {
				t.Errorf("%v: got %d requests to end the session, want 1", want, cam.Teardowns())
			}
		})
	}
}

func TestContextEndsSetup(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		l, err := sim.ClientEnv(t).ListenTCP("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		_, err = Pull(ctx, testDialer{t: t}, remote("rtsp://"+l.Addr().String(), ""))
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != time.Second {
			t.Errorf("got %v after %v, want the context's error after 1s", err, time.Since(start))
		}
	})
}
