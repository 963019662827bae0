package cluster

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// feedOf returns a feed with a whole state followed by two entries.
func feedOf(tb testing.TB) []byte {
	tb.Helper()
	m := newMachine(tb, nil)
	applied(tb, m, entry(tb, 1, 0, createRoom, Request{}, roomBody{Room: Room{Name: "a"}}))
	var out bytes.Buffer
	if _, err := (stateWriter{&out}).Write(persist(tb, m)); err != nil {
		tb.Fatal(err)
	}
	for i, name := range []string{"b", "c"} {
		l := entry(tb, uint64(i+2), 0, createRoom, Request{}, roomBody{Room: Room{Name: name}})
		if err := writeFrame(&out, frameEntry, append(indexKey(l.Index), encodeEntry(l)...)); err != nil {
			tb.Fatal(err)
		}
	}
	if err := writeFrame(&out, frameApplied, append(indexKey(3), "leader"...)); err != nil {
		tb.Fatal(err)
	}
	return out.Bytes()
}

func followBytes(tb testing.TB, b []byte) (*Node, error) {
	tb.Helper()
	n := &Node{machine: newMachine(tb, nil), view: clusterView{lead: newLeaderTracker()}, log: slog.New(slog.DiscardHandler)}
	f := follower{machine: n.machine, lead: n.view.lead, in: bufio.NewReader(bytes.NewReader(b))}
	for {
		if err := f.step(); err != nil {
			return n, err
		}
	}
}

func TestFeed(t *testing.T) {
	feed := feedOf(t)
	n, _ := followBytes(t, feed)
	if got := len(n.Rooms("", 0)); got != 3 {
		t.Errorf("got %d rooms, want 3", got)
	}
	if leader, _ := n.view.lead.get(); leader != "leader" {
		t.Errorf("got leader %q", leader)
	}
	// A truncated feed applies only its complete parts.
	for _, end := range []int{1, 100, len(feed) / 2, len(feed) - 20, len(feed) - 1} {
		n, err := followBytes(t, feed[:end])
		if got := len(n.Rooms("", 0)); err == nil || got > 1 {
			t.Errorf("after %d bytes: got %d rooms, %v", end, got, err)
		}
	}
}

// slowBody returns small chunks with a delay, until its context is done.
type slowBody struct {
	io.Reader
	ctx context.Context
}

func (s slowBody) Read(b []byte) (int, error) {
	select {
	case <-time.After(feedReadTimeout / 4):
	case <-s.ctx.Done():
		return 0, s.ctx.Err()
	}
	return s.Reader.Read(b[:min(len(b), 1<<10)])
}

func (s slowBody) Close() error { return nil }

type roundTripFunc func(*http.Request) (*http.Response, error)

func (a roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return a(r) }

// A state transfer has no overall timeout.
func TestSlowFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Node{machine: newMachine(t, nil), log: slog.New(slog.DiscardHandler)}
		c := &feedClient{machine: n.machine, view: &clusterView{lead: newLeaderTracker(), raft: &raft.Raft{}}}
		c.required = func() entryDigest { return entryDigest{} }
		c.transport = roundTripFunc(func(r *http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: http.StatusOK, Body: slowBody{bytes.NewReader(feedOf(t)), r.Context()}}, nil
		})
		start := time.Now()
		if err := c.followFeed(t.Context(), "n2"); !errors.Is(err, io.EOF) {
			t.Errorf("got %v, want EOF", err)
		}
		if got := len(n.Rooms("", 0)); got != 3 || time.Since(start) < 2*feedReadTimeout {
			t.Errorf("got %d rooms after %s, want 3 after a long time", got, time.Since(start))
		}
		// A stalled feed times out.
		c.transport = roundTripFunc(func(r *http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: http.StatusOK, Body: stalledBody{r.Context()}}, nil
		})
		start = time.Now()
		if err := c.followFeed(t.Context(), "n2"); !errors.Is(err, context.Canceled) || time.Since(start) != feedReadTimeout {
			t.Errorf("got %v after %s, want a timeout after %s", err, time.Since(start), feedReadTimeout)
		}
	})
}

// stalledBody blocks until its context is done.
type stalledBody struct{ ctx context.Context }

func (s stalledBody) Read([]byte) (int, error) {
	<-s.ctx.Done()
	return 0, s.ctx.Err()
}

func (s stalledBody) Close() error { return nil }

// A node with a failed disk serves no feed, because its followers would stall too.
func TestNoFeedFromFailedDisk(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"full", "hung"} {
		t.Run(fault, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				var d disk
				var hang atomic.Bool
				hung := make(chan struct{})
				release := sync.OnceFunc(func() { close(hung) })
				s := newTestNode(t, 1)
				s.start(t, func(c *Config) {
					c.logFault = func() error {
						if hang.Load() {
							<-hung
						}
						return d.fault()
					}
				})
				defer release()
				s.awaitReady(t)
				if !s.discovery.greeting().Votes {
					t.Error("a healthy node offers no feed")
				}
				d.full.Store(fault == "full")
				hang.Store(fault == "hung")
				ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
				defer cancel()
				if _, err := s.CreateRoom(ctx, Request{}, Room{Name: "late"}); !errors.Is(err, ErrNoLeader) {
					t.Errorf("got %v, want ErrNoLeader", err)
				}
				ctx, cancel = context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				r := httptest.NewRequestWithContext(ctx, http.MethodGet, feedPath, nil)
				r.Header.Set(versionHeader, strconv.Itoa(commandVersion))
				if err := s.feed.stream(httptest.NewRecorder(), r, 0); err == nil {
					t.Error("feed returned nil, want an error")
				}
				if s.discovery.greeting().Votes {
					t.Error("a node with a failed disk offers a feed")
				}
				d.full.Store(false)
				hang.Store(false)
				release()
				testwait.Eventually(t, "a feed again", func() bool { return s.discovery.greeting().Votes })
			})
		})
	}
}

func FuzzFeed(f *testing.F) {
	feed := feedOf(f)
	f.Add(feed[len(feed)-400:])
	f.Add([]byte{frameEntry, 1, 'x'})
	f.Add([]byte{frameState, 4, 1, 2, 3, 4, frameApplied, 0})
	f.Add([]byte{frameApplied, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01})
	f.Fuzz(func(t *testing.T, b []byte) {
		if n, err := followBytes(t, b); err == nil || n.machine.lastWriteErr() != nil {
			t.Errorf("got feed error %v and write error %v, want only the former", err, n.machine.lastWriteErr())
		}
	})
}

func FuzzPreamble(f *testing.F) {
	f.Add([]byte{raftTraffic, 2, 'i', 'd'})
	f.Add([]byte{greetings, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		connType, id, err := parsePreamble(bytes.NewReader(b))
		if err == nil && (connType != b[0] || len(id) > maxClusterID) {
			t.Errorf("got %d %q of %x", connType, id, b)
		}
	})
}
