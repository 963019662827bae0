//go:build e2e

package encoders_test

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

type nodeMemory struct {
	Usage float64
	Rooms []struct {
		Name  string
		Bytes int64
	}
}

func memoryOf(t *testing.T, n fixture.Node) nodeMemory {
	t.Helper()
	return fixture.Decode[struct{ Memory nodeMemory }](t, n.DoJSON(t, "GET", "/v1/nodes/self", admin, "")).Memory
}

// A guest fills the keyframe caches of its publications, and then sends only audio.
func TestIdleKeyframeCachesGiveWay(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t, func(c *gateway.Config) { c.MemoryLimit = 64 << 20 })
		honest := publish(t, b.Node, b.StreamKey().Secret, opus, h264)
		fixture.WaitPublications(t, b.Node, "demo", 1)
		v := watch(t, b.Node, "H264")
		guest := b.Guest("eve")
		for i := range 6 {
			w, err := connect(t, b.Node, fmt.Sprintf("large%d/%s", i, guest), opus, h264)
			if err != nil {
				t.Fatal(err)
			}
			for n := range 10 {
				f := frame(h264, n)
				f.Data = append(f.Data, slices.Repeat([]byte{0xfc}, 1<<20)...)
				binary.BigEndian.PutUint32(f.Data, uint32(len(f.Data)-4))
				if err := w.Write(f); err != nil {
					t.Fatal(err)
				}
				time.Sleep(frameTime)
			}
			defer startEncoder(t, w, opus, nil).wantConnected(t, 0, true)
		}
		honest.wantConnected(t, 2*time.Second, true)
		m := memoryOf(t, b.Node)
		if m.Usage < 0.2 || m.Usage > 0.8 || len(m.Rooms) != 1 || m.Rooms[0].Name != "demo" || m.Rooms[0].Bytes > 32<<20 {
			t.Errorf("got %+v after 60 MiB of video, want the room below 32 MiB", m)
		}
		wantEveryFrame(t, v)
		fixture.NextFrame(t, watch(t, b.Node, "H264"))
	})
}

// Each of a tenant's keys publishes from another address, and holds less than the other room.
func TestKeysOfOneCreatorGiveWayTogether(t *testing.T) {
	for _, subject := range []any{"acme", nil} {
		sim.Run(t, func(t *testing.T) {
			b := fixture.StartRoom(t, func(c *gateway.Config) { c.MemoryLimit = 64 << 20 })
			tenant := fixture.Sign(t, fixture.ClaimsFor("admin", "sub", subject, "rooms", []string{"acme-*"}))
			hold := func(room, creator string, host byte, size int64) *memory.Account {
				key := fixture.Decode[fixture.CreatedKey](t, b.Call("", "POST", "/v1/rooms/"+room+"/keys", creator, `{}`))
				var credentials access.Credentials
				credentials.Token, credentials.Kind = auth.Bearer([]string{"Bearer " + key.Secret}, false)
				caller, err := b.Node.Access().Offer(t.Context(), credentials, room, auth.Publish)
				if err != nil {
					t.Fatal(err)
				}
				owner := memory.Owner{Holder: caller.Holder(room, netip.AddrFrom4([4]byte{192, 0, 2, host})), Room: room}
				account := b.Node.Memory().Open(owner, memory.Frames)
				account.OnEnd(account.Close)
				account.Set(size)
				return account
			}
			honest := hold("demo", admin, 100, 10<<20)
			for host := range byte(16) {
				room := fmt.Sprint("acme-", host)
				b.Node.CreateRoom(t, tenant, `{"name":"`+room+`"}`)
				hold(room, tenant, host, 3<<20)
			}
			time.Sleep(time.Second)
			if m := memoryOf(t, b.Node); honest.IsFull() || honest.Ended() {
				t.Errorf("got %+v, want the tenant's sessions ended in place of the other room's", m)
			}
		})
	}
}
