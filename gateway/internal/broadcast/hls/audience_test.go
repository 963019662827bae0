package hls

import (
	"errors"
	"log/slog"
	"net/url"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
)

// startOwner returns the Service of a node that owns the public room "demo", and a function
// that opens or closes that room. Nothing follows the changes in the background.
func startOwner(t *testing.T) (s *Service, setPublic func(bool) cluster.Room) {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	n, err := node.Open(t.Context(), node.Config{ID: "n1", Dir: t.TempDir(), Log: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	s = New(Config{Node: n, RPC: noderpc.New(n, log), IsPublic: func(r cluster.Room) bool { return r.Public }, Log: log})
	t.Cleanup(s.Close)
	n.Attach(nil, s.Apply)
	room, err := n.Registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "demo", HLS: true, Public: true})
	if err != nil {
		t.Fatal(err)
	}
	return s, func(public bool) cluster.Room {
		room.Public = public
		if room, err = n.Registry.UpdateRoom(t.Context(), cluster.Request{}, room, room.Revision); err != nil {
			t.Fatal(err)
		}
		return room
	}
}

func TestPeerThatMissedTheClosingGetsNothing(t *testing.T) {
	s, setPublic := startOwner(t)
	stale := IndexRequest(setPublic(true), true)
	setPublic(false)
	if _, err := s.getForPeer(t.Context(), &url.URL{RawQuery: peerQuery(stale, fromPackager).Encode()}); !errors.Is(err, errOutdated) {
		t.Errorf("got %v, want %v", err, errOutdated)
	}
}

func TestStreamEndsAfterAShortPrivatePeriod(t *testing.T) {
	s, setPublic := startOwner(t)
	streamAt := func(room cluster.Room) *stream {
		r, err := ParseRequest(room, true, "g", "v0-1-mac.m4s", "")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Get(t.Context(), r); !errors.Is(err, ErrNotFound) {
			t.Fatalf("got %v, want %v", err, ErrNotFound)
		}
		return s.origin.lookup("demo")
	}
	first := streamAt(setPublic(true))
	if streamAt(setPublic(true)) != first {
		t.Error("a change that left the room public ended the stream")
	}
	setPublic(false)
	if streamAt(setPublic(true)) == first {
		t.Error("the stream continues across a private period")
	}
}
