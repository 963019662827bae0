package media_test

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/gateway/test/inspect"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

// changingAddresses stands for a machine's interfaces, or for the records of a name.
type changingAddresses struct{ text atomic.Value }

func (c *changingAddresses) list() (list []netip.Addr) {
	text, _ := c.text.Load().(string)
	for field := range strings.FieldsSeq(text) {
		list = append(list, netip.MustParseAddr(field))
	}
	return list
}

// lookup times out if there are no addresses.
func (c *changingAddresses) lookup(ctx context.Context, _, _ string) ([]netip.Addr, error) {
	if list := c.list(); list != nil {
		return list, nil
	}
	<-ctx.Done()
	return nil, &net.DNSError{Err: "i/o timeout", IsTimeout: true}
}

// wantAddress checks that each text has the address want, and not the address gone.
func wantAddress(t *testing.T, want, gone string, texts map[string]string) {
	t.Helper()
	for what, text := range texts {
		if !strings.Contains(text, want) || strings.Contains(text, gone) {
			t.Errorf("%s: got %s, want %s without %s", what, text, want, gone)
		}
	}
}

func TestNodeFollowsItsInterfaces(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		var machine changingAddresses
		machine.text.Store("127.0.0.1")
		var log testlog.Buffer
		c := fixture.LoopbackConfig(t)
		c.HTTP, c.Media, c.TURN, c.RTMP, c.Open = ":8080", "0.0.0.0:8189", "off", ":1935", true
		withoutNodeURL(&c)
		c.Env = sim.NodeEnv(t)
		c.Env.Interfaces = machine.list
		n := fixture.AsNode(gatewaytest.Run(t, c, slog.New(slog.NewTextHandler(&log, nil))))
		<-n.Gateway.Ready()
		gone := "127.0.0.1"
		for _, address := range []string{"192.168.5.1", "10.1.2.3"} {
			before := offerAs(t, n, "localhost:8080", "/whip/room")
			machine.text.Store(address)
			time.Sleep(2*time.Second + time.Millisecond)

			path := strings.TrimPrefix(before.Header.Get("Location"), "http://localhost:8080")
			restart := n.Do(t, "PATCH", path, []string{"Content-Type", "application/trickle-ice-sdpfrag", "If-Match", "*"},
				"a=ice-ufrag:next\r\na=ice-pwd:nextnextnextnextnextnext\r\n")
			after := offerAs(t, n, "unknown.example", "/whip/room")
			_, candidates, _ := strings.Cut(after.Body, "a=candidate:")
			wantAddress(t, address, gone, map[string]string{
				"the candidates": candidates,
				"an ICE restart": restart.Body,
				"the links":      strings.Join(after.Header.Values("Link"), " "),
				"the session":    after.Header.Get("Location"),
				"the room":       askAs(t, n, "localhost:8080", http.MethodGet, "/v1/rooms/room", "", "").Body,
				"an invite":      askAs(t, n, "localhost:8080", http.MethodPost, "/v1/rooms/room/invites", "application/json", `{}`).Body,
			})
			gone = address
		}
		time.Sleep(time.Minute)
		if got := log.Count("addresses have changed"); got != 2 {
			t.Errorf("got %d log lines for 2 changes", got)
		}
	})
}

func TestNodeFollowsItsName(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		var name changingAddresses
		name.text.Store("127.0.0.1")
		nodes := fixture.StartNodes(t, 2, func(c *gateway.Config) {
			if c.Node == "n1" {
				c.Media, c.TURN, c.Advertise = ":8189", ":3478", []string{"home.example"}
				c.Env = sim.NodeEnv(t)
				c.Env.Lookup = name.lookup
			}
		})
		n, codec := nodes[0], fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, n.URL(), "demo", 30, codec)
		fixture.WaitLive(t, n.URL(), "demo")

		name.text.Store("")
		time.Sleep(30 * time.Second)
		began := time.Now()
		_, resp := n.Post(t, "/whep/demo", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly))
		if took := time.Since(began); !strings.Contains(resp.Body, "127.0.0.1 8189") || took > time.Second {
			t.Errorf("while DNS hangs: got %s after %v, want the last address at once", resp.Body, took)
		}

		name.text.Store("203.0.113.7")
		time.Sleep(30 * time.Second)
		want := netip.MustParseAddrPort("203.0.113.7:8189")
		if got := n.Sessions().Candidates(); !slices.Equal(got, []netip.AddrPort{want}) {
			t.Fatalf("got the candidates %v, want %v", got, want)
		}
		if got := inspect.Of(nodes[1].Gateway).Registry().MediaAddrs(nil); !slices.Contains(got, want) {
			t.Errorf("the other node relays to %v, want %v", got, want)
		}
		relayed := gatewaytest.Relayed(t, n.URL()+"/whep/demo", "turn:203.0.113.7:3478?transport=udp")
		relayed.ICEServers[0].URLs = []string{"turn:127.0.0.1:3478?transport=udp"} // as a router forwards it
		select {
		case <-gatewaytest.ViewBy(t, n.URL(), "demo", gatewaytest.Way{ICE: relayed}, codec).Frames:
		case <-time.After(fixture.WaitTimeout):
			t.Error("no frame of the first publisher through TURN at the new address")
		}
	})
}
