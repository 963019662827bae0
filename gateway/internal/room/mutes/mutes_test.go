package mutes

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// Guests choose their identities, and must not keep a room's mutes from being stored.
func TestLongIdentitiesFitTheRegistry(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		registry, err := cluster.Open(t.Context(), cluster.Config{Node: "n1", Dir: t.TempDir(), Log: log})
		if err != nil {
			t.Fatal(err)
		}
		defer registry.Close()
		if _, err := registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "r"}); err != nil {
			t.Fatal(err)
		}
		s, person := New(registry, log), ""
		for i := range maxRecords {
			person = fmt.Sprint("claimed ", i, strings.Repeat(`"`, 124))
			s.Update("r", "main", person, func(sfu.Muted) sfu.Muted { return sfu.Muted{Audio: true} })
		}
		if err := s.Save(t.Context(), "r", nil); err != nil {
			t.Fatal(err)
		}
		if !New(registry, log).Get("r", "other", person).Audio {
			t.Error("the last mute was not stored")
		}
	})
}
