package record

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording"
)

// TestSlowStartDelaysOnlyItsRoom holds the start of one recording, as a busy disk does.
func TestSlowStartDelaysOnlyItsRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log, release := slog.New(slog.DiscardHandler), make(chan struct{})
		n, err := node.Open(t.Context(), node.Config{ID: "n1", Dir: t.TempDir(), Log: log})
		must(t, err)
		defer func() { must(t, n.Close()) }()
		rooms := sfu.NewRooms(sfu.DefaultConfig(), log)
		defer rooms.Close()
		archive := recording.Config{Dir: t.TempDir(), Rooms: rooms, Rotate: time.Hour, Log: log}
		s, err := Open(Config{
			Archive: archive, Node: n, RPC: noderpc.New(n, log), BaseURL: func() string { return "" },
			Publish: func(room string, _ events.Type, _ any) {
				if room == "slow" {
					<-release
				}
			},
		})
		must(t, err)
		defer s.Archive.Close()
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		running.Go(func() { s.Run(ctx) })

		recorded := make(chan string, 2)
		for _, room := range []string{"slow", "other"} {
			_, err := n.Registry.CreateRoom(ctx, cluster.Request{}, cluster.Room{Name: room, Record: true})
			must(t, err)
			claim, err := rooms.Publish(room, "main", sfu.ClaimConfig{Session: room})
			must(t, err)
			must(t, claim.Start())
			claim.OnAir()
			s.PublicationStarted(room)
			synctest.Wait()
			running.Go(func() {
				s.AwaitRecorders(ctx, room, true)
				recorded <- room
			})
		}
		synctest.Wait()
		if len(recorded) != 1 || <-recorded != "other" || len(s.Archive.Running("other")) != 1 {
			t.Error("want the other room to be recorded, and only the publisher of the slow one to wait")
		}
		close(release)
		if room := <-recorded; len(s.Archive.Running(room)) != 1 {
			t.Errorf("got the recordings %+v of %s, want one", s.Archive.Running(room), room)
		}
	})
}
