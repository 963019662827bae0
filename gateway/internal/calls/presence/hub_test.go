package presence

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"
)

func open(t *testing.T, h *Hub, identity string, watch ...string) *Stream {
	t.Helper()
	s, _, err := h.Open(identity, watch)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestDeviceLimit(t *testing.T) {
	t.Parallel()
	h := NewHub()
	var last *Stream
	for range maxDevices {
		last = open(t, h, "ann")
	}
	if _, _, err := h.Open("ann", nil); err == nil {
		t.Error("got one stream more than the limit")
	}
	last.Close()
	open(t, h, "ann")
}

func TestSlowClientIsDropped(t *testing.T) {
	t.Parallel()
	h := NewHub()
	s := open(t, h, "ann")
	for range maxQueue + 2 {
		h.Send("ann", NewEvent("call.changed", nil))
	}
	s.Serve(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil), nil, func() {}) // returns by itself
	if h.dropped != 1 || len(s.queue) > 0 {
		t.Errorf("got %d dropped streams and %d queued events, want 1 and 0", h.dropped, len(s.queue))
	}
}

// TestReplicaConverges loses, delays and reorders the updates between two hubs. After
// each one that succeeds, the receiver and its watcher must know the sender's set.
func TestReplicaConverges(t *testing.T) {
	t.Parallel()
	identities := []string{"0", "1", "2", "3", "4"}
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		from, to := NewHub(), NewHub()
		to.setMembers(map[string]uint64{"from": 7})
		p, watcher := from.addPeer("to"), open(t, to, "watcher", identities...)
		watched := to.Statuses(identities)
		var streams []*Stream
		var delayed []update
		for seq := range uint64(100) {
			if i := random.IntN(8); i < len(streams) {
				streams[i].Close()
				streams = slices.Delete(streams, i, i+1)
			} else {
				streams = append(streams, open(t, from, strconv.Itoa(random.IntN(len(identities)))))
			}
			u := from.beginUpdate(p)
			u.Node, u.Incarnation, u.Seq = "from", 7, seq+1
			failed := random.IntN(3) == 0
			if failed {
				delayed = append(delayed, u)
			} else if err := to.receive(u); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			from.endUpdate(p, failed)
			if len(delayed) > 0 {
				_ = to.receive(delayed[random.IntN(len(delayed))])
			}
			applyChanges(t, watcher, watched)
			if got, want := to.Statuses(identities), from.Statuses(identities); !failed && (!slices.Equal(got, want) || !slices.Equal(watched, want)) {
				t.Fatalf("seed %d: got %v, and %v from events, want %v", seed, got, watched, want)
			}
		}
		to.setMembers(map[string]uint64{"from": 8}) // a restart
		if err := to.receive(update{Node: "from", Incarnation: 7, Seq: 1000, Full: true, Online: identities}); err == nil || len(to.nodes) != 1 {
			t.Errorf("after a restart: got %v and %v online, want a refusal and only the watcher", err, to.nodes)
		}
	}
}

func applyChanges(t *testing.T, s *Stream, statuses []Status) {
	t.Helper()
	queued, _ := s.Take()
	for _, e := range queued {
		var event struct{ Data Status }
		_ = json.Unmarshal(e.JSON, &event)
		i := slices.Index(statuses, Status{event.Data.Identity, !event.Data.Online})
		if i < 0 {
			t.Fatalf("got %s, which changes nothing", e.JSON)
		}
		statuses[i] = event.Data
	}
}

func TestStreamWaitsForPeers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := NewHub()
		p := h.addPeer("other")
		waited := func(identity string) time.Duration {
			start := time.Now()
			open(t, h, identity)
			h.awaitPeers(t.Context())
			return time.Since(start)
		}
		time.AfterFunc(time.Millisecond, func() { h.beginUpdate(p); h.endUpdate(p, false) })
		if got := waited("ann"); got != time.Millisecond {
			t.Errorf("got %v, want the time of the update", got)
		}
		if got := waited("bob"); got != peerTimeout {
			t.Errorf("with a silent peer: got %v, want %v", got, peerTimeout)
		}
		h.beginUpdate(p)
		h.endUpdate(p, true)
		if got := waited("cy"); got != 0 {
			t.Errorf("with a failing peer: got %v, want no wait", got)
		}
	})
}

// pipeWriter upgrades a request to one end of a pipe.
type pipeWriter struct {
	*httptest.ResponseRecorder
	conn net.Conn
}

func (w pipeWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	response := bytes.NewBufferString("HTTP/1.1 101 Switching Protocols\r\n")
	_ = w.Header().Write(response)
	_, _ = w.conn.Write(append(response.Bytes(), "\r\n"...))
	return w.conn, bufio.NewReadWriter(bufio.NewReader(w.conn), bufio.NewWriter(w.conn)), nil
}

func TestSilentWebSocketGoesOffline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := NewHub()
		client, server := net.Pipe()
		gone := make(chan struct{})
		go func() {
			r, _ := http.ReadRequest(bufio.NewReader(server))
			s, _, _ := h.Open("ann", nil)
			s.Serve(pipeWriter{httptest.NewRecorder(), server}, r, nil, func() { close(gone) })
		}()
		transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return client, nil }}
		conn, _, err := websocket.Dial(t.Context(), "ws://pipe", &websocket.DialOptions{HTTPClient: &http.Client{Transport: transport}})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.CloseNow() //nolint:errcheck // the server has closed it

		// Read answers pings, until this event makes it return.
		time.AfterFunc(10*heartbeatInterval+time.Millisecond, func() { h.Send("ann", NewEvent("call.changed", nil)) })
		if _, _, err := conn.Read(t.Context()); err != nil {
			t.Fatalf("a client that answers pings: got %v", err)
		}
		start := time.Now()
		<-gone
		synctest.Wait()
		if took := time.Since(start); took > heartbeatInterval+heartbeatTimeout || h.IsLocal("ann") {
			t.Errorf("got offline after %v, want at most %v", took, heartbeatInterval+heartbeatTimeout)
		}
	})
}
