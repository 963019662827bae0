package ingest

import (
	"context"
	"io"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/admit"
	"github.com/sluicemedia/sluice/gateway/internal/room/gate"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// fastReader returns video at full speed until it is closed.
type fastReader struct {
	fileReader
	closed atomic.Bool
}

func (r *fastReader) Read() (bridge.Frame, error) {
	if r.closed.Load() {
		return bridge.Frame{}, io.EOF
	}
	f, err := r.fileReader.Read()
	f.Format, f.Key = &bridge.Format{Video: true, Codec: frames.VP8}, true
	return f, err
}

func (r *fastReader) Close() error {
	r.closed.Store(true)
	return nil
}

// The ledger refunds a session when it closes, so a stream that kept waiting would hold uncharged frames.
func TestWaitsEndWithTheSession(t *testing.T) {
	labels := session.Labels{Room: "demo", Protocol: bridge.RTSP}
	for name, wait := range map[string]func(context.Context, *Service) error{
		"for recorders": func(ctx context.Context, s *Service) error {
			s.cfg.AwaitRecorders = func(ctx context.Context, _ string, _ bool) { <-ctx.Done() }
			p, err := s.openPublisher(labels, netip.Addr{}, nil)
			if err != nil {
				return err
			}
			defer p.close(diagnosis.CauseDeleted)
			f, err := new(fastReader).Read()
			p.write(ctx, f)
			return err
		},
		"for real time": func(ctx context.Context, s *Service) error {
			s.cfg.AwaitRecorders = func(context.Context, string, bool) {}
			_, err := s.Pull(ctx, labels, new(fastReader), func(SourceStatus) {})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				s, done := newLocalService(t), make(chan error, 1)
				go func() { done <- wait(t.Context(), s) }()
				synctest.Wait()
				if len(done) > 0 {
					t.Fatalf("got %v, want a stream that waits", <-done)
				}
				closed := time.Now()
				s.cfg.Sessions.Close()
				if err := <-done; err != nil || time.Since(closed) > 0 {
					t.Errorf("got %v after %v, want no error at once", err, time.Since(closed))
				}
			})
		})
	}
}

// newLocalService returns a Service that has rooms and sessions, but no cluster.
func newLocalService(t *testing.T) *Service {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	sessions, err := session.NewTable(session.Config{Node: "n1", Media: netip.MustParseAddrPort("127.0.0.1:0"), Env: sim.NodeEnv(t)}, log)
	if err != nil {
		t.Fatal(err)
	}
	rooms := sfu.NewRooms(sfu.DefaultConfig(), log)
	t.Cleanup(func() {
		sessions.Close()
		rooms.Close()
	})
	return &Service{cfg: Config{Stages: &admit.Stages{Gate: new(gate.Gate)}, Rooms: rooms, Sessions: sessions, Log: log}}
}
