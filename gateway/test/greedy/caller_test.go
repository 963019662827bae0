//go:build e2e && linux && !race

package greedy_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const (
	// workers is how many connections are being opened at a time.
	workers = 8
	// Each phase of a caller ends when it is complete, or has cost the node phaseCPU. A busy machine
	// thus gets the same load, up to phaseTimeout. The load may be less then, but nothing fails.
	phaseCPU     = 2500 * time.Millisecond
	phaseTimeout = testwait.HangGuard / 2

	tenantRooms     = 32
	sessionsPerJoin = 4

	// The node limits the rate of new rooms.
	roomBurst, roomInterval = 100, 100 * time.Millisecond
)

// caller runs a scenario. It has two phases: a driver opens sessions, which send little, and then
// grow makes them send what the size says. Refusals are expected, and are not repeated.
type caller struct {
	scenario
	t     *testing.T
	node  *node
	owner client // the administrator of the caller's rooms
	rooms []string
	video video

	baseline usage // the node's memory before the caller came

	secret string // of the stream key or the invite
	joins  []func() string

	tried, opened atomic.Int64
	lastError     atomic.Pointer[error]

	growing chan struct{} // closed when growth is set
	growth  context.Context
	busy    atomic.Int64 // publishers that have not finished growing

	ctx     context.Context // until the caller leaves
	cancel  func()
	running sync.WaitGroup
}

func newCaller(t *testing.T, n *node, s scenario) *caller {
	t.Helper()
	c := &caller{scenario: s, t: t, node: n, video: fakeVideo(), growing: make(chan struct{})}
	c.owner = n.clientAt(t, greedyIP).with(mint(t, "acme", "acme-*"))
	c.ctx, c.cancel = context.WithCancel(t.Context())
	t.Cleanup(c.running.Wait)
	if s.output.needsFFmpeg {
		c.video = realVideo(t)
	}
	c.addRoom()
	for s.credential == tenant && len(c.rooms) < min(s.size.sessions, tenantRooms) {
		c.addRoom()
	}
	if path := map[credential]string{guest: "/invites", streamKey: "/keys"}[s.credential]; path != "" {
		c.secret = decode[struct{ Secret string }](t, c.owner.must(t, "POST", "/v1/rooms/"+c.rooms[0]+path, "{}")).Secret
	}
	for i := range s.size.sessions {
		c.joins = append(c.joins, sync.OnceValue(func() string { return c.join(i).Token }))
	}
	return c
}

// addRoom creates a room whose own limits do not restrain the caller.
func (c *caller) addRoom() {
	name := fmt.Sprint("acme-", len(c.rooms))
	settings := fmt.Sprintf(`{"name":%q,"max_publications":1000,"wait":true,"rtsp":true,"guests":["publish","subscribe"],"public":%t%s}`,
		name, c.credential == anonymous, c.output.settings)
	if len(c.rooms) >= roomBurst {
		time.Sleep(roomInterval)
	}
	c.owner.must(c.t, "POST", "/v1/rooms", settings)
	c.rooms = append(c.rooms, name)
}

type joined struct {
	Token      string
	ICEServers []struct{ Username, Credential string } `json:"ice_servers"`
}

// join joins the room as another guest. It returns the zero value if it is refused.
func (c *caller) join(i int) (j joined) {
	r := c.owner.with("").do(c.ctx, "POST", "/v1/rooms/"+c.rooms[0]+"/join", fmt.Sprintf(`{"identity":"guest-%d","invite":%q}`, i, c.secret))
	_ = json.Unmarshal([]byte(r.body), &j) // the session without a token fails
	return j
}

// client returns the client of session i.
func (c *caller) client(i int) client {
	switch c.credential {
	case guest:
		return c.owner.with(c.joins[i/sessionsPerJoin%len(c.joins)]())
	case tenant:
		return c.owner
	default:
		return c.owner.with(c.secret)
	}
}

// place returns the room and the name of publication i. The first of each room is its program.
func (c *caller) place(i int) (room, name string) {
	if i < len(c.rooms) {
		return c.rooms[i], "main"
	}
	return c.rooms[i%len(c.rooms)], fmt.Sprint("p", i)
}

// path is place as ROOM/NAME.
func (c *caller) path(i int) string {
	room, name := c.place(i)
	return room + "/" + name
}

// phase returns a context that ends when a phase that begins now has used up its budget.
func (c *caller) phase() (context.Context, func()) {
	ctx, cancel := context.WithTimeout(c.ctx, phaseTimeout)
	start := c.node.CPU(c.t)
	c.running.Go(func() {
		defer cancel()
		for retry.Sleep(ctx, 20*time.Millisecond) == nil {
			if !c.node.Running() || c.node.CPU(c.t)-start > phaseCPU {
				return
			}
		}
	})
	return ctx, cancel
}

// open calls connect count times, within one phase. The test fails if no call succeeds, because it
// would prove nothing then.
func (c *caller) open(count int, connect func(ctx context.Context, i int) error) {
	c.t.Helper()
	phase, cancel := c.phase()
	defer cancel()
	before := c.opened.Load()
	inParallel(count, func(i int) {
		if phase.Err() != nil && c.opened.Load() > before {
			return
		}
		ctx, cancel := context.WithTimeout(c.ctx, testwait.HangGuard)
		defer cancel()
		if i >= workers { // the first ones get all the time that they need
			defer context.AfterFunc(phase, cancel)()
		}
		c.tried.Add(1)
		if err := connect(ctx, i); err != nil {
			c.lastError.Store(&err)
		} else {
			c.opened.Add(1)
		}
	})
	if err := c.lastError.Swap(nil); c.opened.Load() == before {
		c.t.Fatalf("the caller opened nothing: %v", *err)
	} else if err != nil {
		c.t.Logf("the caller's last refusal: %v", *err)
	}
}

func inParallel(count int, f func(i int)) {
	var next atomic.Int64
	var running sync.WaitGroup
	for range workers {
		running.Go(func() {
			for i := int(next.Add(1)) - 1; i < count; i = int(next.Add(1)) - 1 {
				f(i)
			}
		})
	}
	running.Wait()
}

// keep closes a connection when the caller leaves.
func (c *caller) keep(conn io.Closer) {
	c.running.Add(1)
	context.AfterFunc(c.ctx, func() {
		defer c.running.Done()
		conn.Close()
	})
}

// grow attaches the output, waits until the publishers have sent their frames, and reads the output.
func (c *caller) grow() {
	c.t.Helper()
	if c.output.attach != nil {
		c.output.attach(c)
	}
	growth, cancel := c.phase()
	defer cancel()
	c.growth = growth
	close(c.growing)
	for c.busy.Load() > 0 && growth.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	if c.output.read != nil {
		c.output.read(c)
	}
}

// leave closes the caller's connections. It deletes the rooms if they are meant to keep working
// without any: sources reconnect, and outputs wait for the next publisher.
func (c *caller) leave() {
	c.t.Helper()
	c.cancel()
	c.running.Wait()
	if c.way.scheme != "" || c.output.outlivesPublisher {
		for _, room := range c.rooms {
			c.node.operator.must(c.t, "DELETE", "/v1/rooms/"+room, "")
		}
	}
	c.owner.http.CloseIdleConnections()
}
