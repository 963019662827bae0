package roomlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
)

// fakeLogs is the destination of a queue on node "a". It stands for the logs of all nodes.
type fakeLogs struct {
	mu       sync.Mutex
	owner    map[string]string
	received map[string][]string // by node
	failures map[string]int      // calls to a node that will fail
}

func newTestQueue(owner map[string]string) (*fakeLogs, *queue) {
	l := &fakeLogs{owner: owner, received: map[string][]string{}, failures: map[string]int{}}
	return l, newQueue(l, slog.New(slog.DiscardHandler))
}

func (l *fakeLogs) record(node, room string, t events.Type, data any) {
	l.received[node] = append(l.received[node], fmt.Sprintf("%s %s %s", room, t, data.(events.Session).Session))
}

func (l *fakeLogs) isLocal(room string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.owner[room] == "a"
}

func (l *fakeLogs) append(room string, t events.Type, data any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.record("a", room, t, data)
}

func (l *fakeLogs) send(_ context.Context, b batch) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	node := l.owner[b.Room]
	if node == "" {
		return noderpc.ErrNotOwner
	}
	if l.failures[node] > 0 {
		l.failures[node]--
		return noderpc.ErrUnreachable
	}
	for _, e := range b.Events {
		data, err := events.Decode(e.Type, e.Data)
		if err != nil {
			return err
		}
		l.record(node, b.Room, e.Type, data)
	}
	return nil
}

func (l *fakeLogs) set(room, node string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.owner[room] = node
}

func (l *fakeLogs) want(t *testing.T, node string, want ...string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if got := l.received[node]; !reflect.DeepEqual(got, want) {
		t.Errorf("%s received %q, want %q", node, got, want)
	}
}

// counts returns the number of rooms with pending events, and of lost events.
func (q *queue) counts() (rooms int, lost uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.rooms), q.lost
}

func sessionData(id string) events.Session { return events.Session{Session: id} }

func TestQueueRetriesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, q := newTestQueue(map[string]string{"here": "a", "there": "b"})
		defer q.close()
		l.failures["b"] = 3
		q.add("here", events.SessionJoined, sessionData("1"))
		l.want(t, "a", "here session.joined 1") // synchronously
		for i := range 3 {
			q.add("there", events.SessionJoined, sessionData(fmt.Sprint(i)))
		}
		q.add("there", events.SessionLeft, sessionData("0"))
		time.Sleep(time.Second)
		l.want(t, "b", "there session.joined 0", "there session.joined 1", "there session.joined 2", "there session.left 0")
		if rooms, _ := q.counts(); rooms != 0 {
			t.Errorf("got %d rooms with pending events, want 0", rooms)
		}
	})
}

// Events wait while a log moves, and then go to its new owner.
func TestQueueHoldsEventsDuringMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, q := newTestQueue(map[string]string{"room": "a"})
		defer q.close()
		q.add("room", events.SessionJoined, sessionData("1"))
		release := q.hold("room")
		q.add("room", events.SessionJoined, sessionData("2"))
		released := make(chan error, 1)
		go func() { released <- q.waitReleased(t.Context(), "room") }()
		time.Sleep(time.Second)
		select {
		case err := <-released:
			t.Errorf("waitReleased returned %v during the hold", err)
		default:
		}
		l.want(t, "a", "room session.joined 1")
		l.set("room", "b")
		release()
		if err := <-released; err != nil {
			t.Error(err)
		}
		synctest.Wait()
		l.want(t, "b", "room session.joined 2")
		l.want(t, "a", "room session.joined 1")
		ctx, cancel := context.WithCancel(t.Context())
		release = q.hold("room")
		cancel()
		if err := q.waitReleased(ctx, "room"); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want context.Canceled", err)
		}
		release()
	})
}

func TestQueueDropsEventsOfOwnerlessRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, q := newTestQueue(map[string]string{})
		defer q.close()
		q.add("room", events.SessionJoined, sessionData("1"))
		time.Sleep(maxAge + time.Second)
		if rooms, lost := q.counts(); rooms != 0 || lost != 1 {
			t.Errorf("got %d rooms with pending events and %d lost events, want 0 and 1", rooms, lost)
		}
		q.add("room", events.SessionJoined, sessionData("2"))
		l.set("room", "a")
		time.Sleep(time.Second)
		l.want(t, "a", "room session.joined 2")
		for i := range maxPending + 5 {
			q.add("lonely", events.SessionJoined, sessionData(fmt.Sprint(i)))
		}
		q.mu.Lock()
		waiting := len(q.rooms["lonely"].events)
		q.mu.Unlock()
		if waiting > maxPending {
			t.Errorf("got %d pending events, want at most %d", waiting, maxPending)
		}
	})
}

// A recording can become ready after its room has lost its owner. Webhooks still need the event.
func TestQueueKeepsLastingEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, q := newTestQueue(nil)
		q.add("room", events.SessionLeft, sessionData("1"))
		q.add("room", events.RecordingReady, sessionData("2"))
		time.Sleep(2 * maxAge)
		l.want(t, "a", "room recording.ready 2")
		q.add("room", events.RecordingStored, sessionData("3"))
		q.close()
		l.want(t, "a", "room recording.ready 2", "room recording.stored 3")
	})
}
