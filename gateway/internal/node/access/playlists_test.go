package access

import (
	"errors"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
)

// TestPlaylistsRecheck serves callers by other settings than those that admitted them.
func TestPlaylistsRecheck(t *testing.T) {
	f := newFixture(t)
	admit := func(token string) Principal {
		t.Helper()
		p, _, err := f.Playlists.Authorize(t.Context(), bearerToken(token), "", "r")
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	want := func(p Principal, room cluster.Room, want error) {
		t.Helper()
		room.Name = "r"
		if err := f.Playlists.Recheck(p, room); !errors.Is(err, want) {
			t.Errorf("%+v in %+v: got %v, want %v", p, room, err, want)
		}
	}
	private := cluster.Room{PasswordHash: "hash"}
	for _, p := range []Principal{admit("static-key"), admit(f.joinWithKey())} {
		want(p, private, nil)
		want(p, cluster.Room{Locked: true}, errLocked)
	}

	f.Policy.PublicRooms = []auth.Pattern{"r"}
	anonymous := admit("")
	want(anonymous, private, nil)
	f.Policy.PublicRooms = nil
	want(anonymous, private, errNoCredentials)

	f.current = Verifiers{}
	for _, p := range []Principal{admit(""), admit("dummy")} {
		want(p, cluster.Room{}, nil)
		want(p, private, errNoCredentials)
	}
}
