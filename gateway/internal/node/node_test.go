package node

import (
	"log/slog"
	"net/http"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
)

func TestAttachReplaysEarlierChanges(t *testing.T) {
	n, err := Open(t.Context(), Config{ID: "n1", Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	create := func(name string) {
		if _, err := n.Registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: name}); err != nil {
			t.Fatal(err)
		}
	}
	create("first")
	create("second")
	var got []string
	n.Attach(http.NotFoundHandler(), func(c cluster.Change) {
		if c.Room != nil {
			got = append(got, c.Room.Name)
		}
	})
	create("third")
	if want := []string{"first", "second", "third"}; !slices.Equal(got, want) {
		t.Errorf("got changes of %q, want %q", got, want)
	}
}
