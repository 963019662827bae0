package access

import (
	"context"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
)

func TestKickCountsInALaterWaitingRoom(t *testing.T) {
	f := newFixture(t)
	room := must(f.registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "r"}))
	backend := f.tenant("r")
	spare := must(f.Join(t.Context(), JoinRequest{Room: "r", Identity: "ann", Credentials: bearerToken(backend)})).Token
	f.want(f.joinAndKick(backend, "r", "ann"), auth.Subscribe, "token-revoked")
	room.WaitingRoom = true
	must(f.registry.UpdateRoom(t.Context(), cluster.Request{}, room, room.Revision))
	f.want(spare, auth.Subscribe, "not-admitted")
	f.joinAndKick(backend, "r", "bob")
	if _, stored := f.registry.Entry(removalTable, removalKey("r", "bob")); !stored {
		t.Error("a removal is not stored")
	}
}

func TestNewMemberSkipsWaitingOnALaggingNode(t *testing.T) {
	f := newFixture(t)
	room := must(f.registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "r", WaitingRoom: true}))
	f.Present = func(context.Context, Participant, string) bool { // runs after the room was read
		room.Members = []string{"ann"}
		must(f.registry.UpdateRoom(t.Context(), cluster.Request{}, room, room.Revision))
		return false
	}
	f.want(must(f.jwts.Mint(auth.Claims{Identity: "ann", Rooms: []auth.Pattern{"r"}, Can: []auth.Grant{auth.Subscribe}, Expires: time.Now().Add(time.Hour)})), auth.Subscribe, "")
}
