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

// TestPeerGetsNothingOfAnotherRoom asks as a node that has not yet learned that a room was
// deleted and created again.
func TestPeerGetsNothingOfAnotherRoom(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	n, err := node.Open(t.Context(), node.Config{ID: "n1", Dir: t.TempDir(), Log: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	s := New(Config{Node: n, RPC: noderpc.New(n, log), IsPublic: func(r cluster.Room) bool { return r.Public }, Log: log})
	t.Cleanup(s.Close)
	room, err := n.Registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "demo", HLS: true})
	if err != nil {
		t.Fatal(err)
	}
	r, err := ParseRequest(room, false, "g", "v0-1-mac.m4s", "")
	if err != nil {
		t.Fatal(err)
	}
	s.cache.put(r, &Response{Body: []byte("media")}, mediaLifetime)
	for _, want := range []error{nil, ErrNotFound} {
		if _, err := s.getForPeer(t.Context(), &url.URL{RawQuery: peerQuery(r, fromPackager).Encode()}); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		r.created--
	}
}
