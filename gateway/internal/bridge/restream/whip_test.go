package restream

import (
	"net/http"
	"net/netip"
	"net/url"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/whip"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestPushToWHIPEndpoint sends the program to another room, and checks the times that it has there.
func TestPushToWHIPEndpoint(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		s, routes := newStudio(t), http.NewServeMux()
		server, cfg := sim.NewServer(t, routes), s.pusher.cfg
		defer server.Close()
		sessions, err := session.NewTable(session.Config{Node: "n1", URL: server.URL, Media: netip.MustParseAddrPort("127.0.0.1:0"), Env: sim.NodeEnv(t)}, cfg.Log)
		s.must(err)
		defer sessions.Close()
		routes.HandleFunc("POST /", func(w http.ResponseWriter, r *http.Request) {
			if err := (&whip.Endpoint{Rooms: s.rooms, Sessions: sessions}).Post(w, r, session.Labels{Room: "copy"}); err != nil {
				t.Error(err)
			}
		})
		allow, err := dial.ParseAllow([]string{"127.0.0.1/32"})
		s.must(err)
		cfg.Dialer = dial.New(dial.Config{Allow: allow, OnlyAllowed: true, Env: sim.NodeEnv(t)})
		s.pusher = New(cfg)
		to, err := url.Parse(server.URL)
		s.must(err)
		stop := s.publish("main", &stream{tag: "a"}, audio("a"))
		s.pushTo(bridge.Remote{URL: to}, "")
		pass(5 * time.Second)

		follower, err := s.rooms.Follow("copy")
		s.must(err)
		defer follower.Close()
		program := playout.ReadProgram(follower, "")
		if program.Audio == nil || len(program.Sources) != 1 {
			t.Fatalf("got %+v, want audio and video", program)
		}
		for format, track := range map[*bridge.Format]*sfu.Track{audioFormat: program.Audio, videoFormat: program.Sources[0].Track} {
			r, err := frameio.Tap(track, nil)
			s.must(err)
			defer r.Close()
			s.wg.Go(func() {
				for f, err := r.Read(t.Context()); err == nil; f, err = r.Read(t.Context()) {
					at := playout.NewFrameClock(s.epoch, track).Next(f.Time, track.Offer().Codec.ClockRate)
					_ = s.Write(bridge.Frame{Format: format, PTS: at, DTS: at, Key: f.Key, Data: f.Data})
				}
			})
		}
		pass(time.Second)
		stop()
		pass(29 * time.Second)
		s.publish("main", &stream{tag: "b", large: true}, audio("b"))
		pass(5 * time.Second)
		s.wantTrack(true, "a b")
		s.wantTrack(false, "a b")
		s.stop()
		s.wantCause("")
	})
}
