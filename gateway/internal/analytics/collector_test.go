package analytics

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const chromeAgent = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36"

// keyStore is a Registry that works in a synctest bubble.
type keyStore struct {
	mu       sync.Mutex
	keys     []cluster.Key
	readOnly bool
}

func (*keyStore) Ready() <-chan struct{} {
	ready := make(chan struct{})
	close(ready)
	return ready
}

func (s *keyStore) Keys(string) []cluster.Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys
}

func (s *keyStore) AddKey(_ context.Context, key cluster.Key) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readOnly || len(s.keys) > 0 {
		return cluster.ErrExists
	}
	s.keys = []cluster.Key{key}
	return nil
}

// collectorBed is a running Collector and the events that it has emitted.
type collectorBed struct {
	*Collector
	t *testing.T

	eventsMu sync.Mutex
	events   []schema.Event
}

// runCollector runs a Collector until the end of a synctest test.
func runCollector(t *testing.T, options ...func(*Config)) *collectorBed {
	t.Helper()
	b := &collectorBed{t: t}
	cfg := Config{
		Node: "n1", Region: "eu", Identities: PlainIdentities, Countries: &Countries{}, Registry: &keyStore{}, Log: slog.New(slog.DiscardHandler),
		Emit: func(e schema.Event) {
			b.eventsMu.Lock()
			defer b.eventsMu.Unlock()
			b.events = append(b.events, e)
		},
	}
	for _, o := range options {
		o(&cfg)
	}
	b.Collector = New(cfg)
	go b.Run(t.Context())
	synctest.Wait()
	return b
}

// emitted returns the events of the given types, or all.
func (b *collectorBed) emitted(types ...schema.Type) []schema.Event {
	synctest.Wait()
	b.eventsMu.Lock()
	defer b.eventsMu.Unlock()
	return slices.DeleteFunc(slices.Clone(b.events), func(e schema.Event) bool { return len(types) > 0 && !slices.Contains(types, e.Type) })
}

func (b *collectorBed) only(t schema.Type) schema.Event {
	b.t.Helper()
	list := b.emitted(t)
	if len(list) != 1 {
		b.t.Fatalf("got %+v, want one %s", list, t)
	}
	return list[0]
}

// simulatedSession transfers 100 bytes a millisecond while it is connected.
type simulatedSession struct {
	c     *Collector
	event session.Event

	mu              sync.Mutex
	connected, left time.Time
}

func (b *collectorBed) join(id, target, userAgent string) *simulatedSession {
	s := &simulatedSession{c: b.Collector}
	s.event = session.Event{Session: id, Role: session.RoleViewer, Labels: session.Labels{Room: "room", Identity: "alice", Value: s}, Usage: s.usage}
	r := httptest.NewRequestWithContext(b.t.Context(), http.MethodPost, target, nil)
	r.Header.Set("User-Agent", userAgent)
	defer b.Expect(s.event.Labels, r)()
	s.emit(session.Joined, "")
	return s
}

func (s *simulatedSession) usage() session.Usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.connected.IsZero() {
		return session.Usage{}
	}
	end := s.left
	if end.IsZero() {
		end = time.Now()
	}
	return session.Usage{Connected: s.connected, Transport: "udp", Bytes: uint64(end.Sub(s.connected).Milliseconds()) * 100}
}

func (s *simulatedSession) connect() *simulatedSession {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.connected = time.Now()
	return s
}

func (s *simulatedSession) emit(t session.EventType, cause diagnosis.Cause) {
	if t == session.Left {
		s.mu.Lock()
		s.left = time.Now()
		s.mu.Unlock()
	}
	e := s.event
	e.Type, e.Time, e.Cause = t, time.Now(), cause
	s.c.OnSession(e)
}

// checkUsage checks the rules of the schema for each session, and returns the summaries.
func checkUsage(t *testing.T, all []schema.Event) map[string]schema.Event {
	t.Helper()
	sums, ends, summaries, ids := map[string]*amounts{}, map[string]int64{}, map[string]schema.Event{}, map[string]bool{}
	for _, e := range all {
		if _, ended := summaries[e.Session]; ended || ids[e.ID] || e.Version != schema.Version || e.Node != "n1" || e.Region != "eu" {
			t.Fatalf("%+v follows the summary, repeats an ID or lacks a field", e)
		}
		ids[e.ID] = true
		own := amounts{e.DurationMS, e.Bytes, e.FirstFrameMS, e.PlayedMS, e.Freezes, e.FreezeMS}
		switch to := e.Time.UnixMilli(); e.Type {
		case schema.SessionStarted:
			sums[e.Session] = &amounts{}
		case schema.SessionUsage:
			from := to - e.DurationMS
			if from < ends[e.Session] || from > to || to > from-from%minute+minute || e.Bytes < 0 {
				t.Fatalf("%+v overlaps the previous usage or crosses a minute", e)
			}
			ends[e.Session] = to
			sums[e.Session].add(own)
		case schema.SessionSummary:
			summaries[e.Session] = e
			if own != *sums[e.Session] {
				t.Fatalf("got the summary %+v, want the sums %+v", own, *sums[e.Session])
			}
		default:
		}
	}
	return summaries
}

func TestUsageAddsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, random := runCollector(t), rand.New(rand.NewPCG(1, 2))
		var wg sync.WaitGroup
		watched := map[string]time.Duration{}
		for i := range 100 {
			ms := func(n int) time.Duration { return time.Duration(random.IntN(n)) * time.Millisecond }
			id, start, handshake, length := fmt.Sprint("n1.", i), ms(120_000), ms(12_000), ms(200_000)
			watched[id] = length
			wg.Go(func() {
				time.Sleep(start)
				s := b.join(id, "/", []string{chromeAgent, "Lavf/61"}[i%2])
				time.Sleep(handshake)
				s.connect()
				time.Sleep(length)
				s.emit(session.Left, diagnosis.CauseDeleted)
			})
		}
		wg.Wait()
		time.Sleep(2 * time.Second)
		summaries, counts := checkUsage(t, b.emitted()), map[string]int{}
		for _, e := range b.emitted(schema.SessionUsage) {
			counts[e.Session]++
			if max(e.Bytes-100*e.DurationMS, 100*e.DurationMS-e.Bytes) > 3 {
				t.Errorf("got %d bytes in %d ms, want 100 a millisecond", e.Bytes, e.DurationMS)
			}
		}
		for id, want := range watched {
			if e := summaries[id]; e.DurationMS != want.Milliseconds() || e.Bytes != 100*want.Milliseconds() || counts[id] > int(want.Minutes())+3 {
				t.Errorf("got %+v after %d usage events, want %v", e, counts[id], want)
			}
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		if n := len(b.entries) + len(b.schedule) + len(b.offers); n > 0 {
			t.Errorf("%d records remain", n)
		}
	})
}

func TestRunningSessionShowsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runCollector(t)
		b.join("n1.a", "/", chromeAgent).connect()
		time.Sleep(5 * time.Second)
		if e := b.only(schema.SessionUsage); e.DurationMS != 5000 || e.Client != "chrome" || e.Device != "desktop" || e.Transport != "udp" {
			t.Errorf("got %+v, want 5 s of Chrome over UDP", e)
		}
		time.Sleep(65 * time.Second)
		if list := b.emitted(schema.SessionUsage); len(list) != 2 || list[1].DurationMS != 55_000 {
			t.Errorf("got %+v, want the rest of the minute", list)
		}
	})
}

func TestTimeWithoutConnectionIsNotWatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runCollector(t)
		never, lost := b.join("never", "/", ""), b.join("lost", "/", "").connect()
		for _, cause := range []diagnosis.Cause{diagnosis.CausePathLost, "", diagnosis.CausePathLost} {
			time.Sleep(25 * time.Second)
			lost.emit(session.Changed, cause)
		}
		time.Sleep(25 * time.Second)
		never.emit(session.Left, diagnosis.CauseNoICE)
		lost.emit(session.Left, diagnosis.CauseConsentLost)
		summaries := checkUsage(t, b.emitted())
		if e := summaries["never"]; e.DurationMS != 0 || !e.Dropped {
			t.Errorf("got %+v, want a drop without time", e)
		}
		if e := summaries["lost"]; e.DurationMS != 50_000 || e.Bytes != 100*100_000 {
			t.Errorf("got %+v, want 50 s and all bytes", e)
		}
	})
}

func TestEndingOf(t *testing.T) {
	for _, c := range []struct {
		cause, problem   diagnosis.Cause
		connected, asked bool
		want             ending
	}{
		{diagnosis.CauseDeleted, "", true, false, ending{cause: "deleted"}},
		{diagnosis.CauseDeleted, "", false, false, ending{cause: "deleted"}},
		{diagnosis.CausePeerClosed, diagnosis.CauseNotLive, true, false, ending{cause: "closed-by-peer"}},
		{diagnosis.CauseKicked, diagnosis.CausePathLost, true, true, ending{cause: "kicked"}},
		{diagnosis.CauseDeleted, diagnosis.CauseNoICE, false, false, ending{cause: "no-ice", dropped: true}},
		{diagnosis.CauseDeleted, diagnosis.CausePathLost, true, false, ending{cause: "path-lost", dropped: true}},
		{diagnosis.CauseConsentLost, "", true, true, ending{cause: "consent-lost", dropped: true}},
		{diagnosis.CauseDrained, "", true, true, ending{cause: "drained", dropped: true}},
		{diagnosis.CauseSuperseded, "", true, false, ending{cause: "superseded", dropped: true}},
		{diagnosis.CauseDeleted, "", true, true, ending{cause: "deleted", moved: true}},
		{diagnosis.CauseReplaced, "", true, true, ending{cause: "replaced", moved: true}},
	} {
		if got := endingOf(c.cause, c.problem, c.connected, c.asked); got != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runCollector(t)
		s := b.join("n1.a", "/", "").connect()
		s.emit(session.Changed, "") // it is live now
		s.emit(session.Changed, diagnosis.CausePoorLink)
		s.emit(session.Changed, "")
		b.OnLayer("n1.a", sfu.Layer{RID: "h"}, sfu.Layer{Paused: true, Cause: "loss"})
		b.OnLayer("n1.a", sfu.Layer{}, sfu.Layer{Paused: true, Cause: sfu.CausePublisher}) // the viewer had turned its video off
		b.OnLayer("n1.a", sfu.Layer{}, sfu.Layer{Spatial: 2, Temporal: 1, Cause: sfu.CauseSelected})
		b.OnLayer("recorder", sfu.Layer{}, sfu.Layer{RID: "h", Cause: sfu.CausePublisher})
		b.OnTransport(session.TransportChange{Session: "n1.a", Before: "udp", After: "relay", Restarted: true})
		var got []string
		for _, e := range b.emitted()[1:] {
			got = append(got, fmt.Sprint(e.Type, " ", e.Before, ">", e.After, " ", e.Cause))
		}
		want := []string{
			"session.quality ok>poor-link poor-link", "session.quality poor-link>ok ", "session.layer_changed h>paused loss",
			"session.layer_changed paused>default/S2T1 selected", "session.transport_changed udp>relay ice-restart",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestViewerCannotFloodWithLayerChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runCollector(t)
		b.join("n1.a", "/", "")
		for i := range 100 {
			b.OnLayer("n1.a", sfu.Layer{Temporal: 1 + i%2}, sfu.Layer{Temporal: 2 - i%2, Cause: sfu.CauseSelected})
		}
		b.OnLayer("n1.a", sfu.Layer{Temporal: 1}, sfu.Layer{Paused: true, Cause: "loss"})
		if list := b.emitted(schema.LayerChanged); len(list) != selectionBurst+1 || list[selectionBurst].Cause != "loss" {
			t.Errorf("got %d changes, want %d selections and the pause", len(list), selectionBurst)
		}
	})
}

func TestLastReportCountsAfterTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runCollector(t)
		s := b.join("n1.a", "/", chromeAgent).connect()
		time.Sleep(10 * time.Second)
		b.Report("n1.a", Playback{Device: "tv", FirstFrame: 300 * time.Millisecond, Played: 9 * time.Second, Width: 640, Height: 360})
		if list := b.emitted(schema.SessionUsage); list[len(list)-1].FirstFrameMS != 300 {
			t.Errorf("got %+v, want the first report at once", list)
		}
		time.Sleep(time.Second)
		s.emit(session.Left, diagnosis.CauseDeleted)
		time.Sleep(time.Second)
		last := Playback{FirstFrame: time.Second, Played: time.Second, Freezes: 1, Frozen: 200 * time.Millisecond}
		b.Report("n1.a", last)
		time.Sleep(time.Second)
		e := checkUsage(t, b.emitted())["n1.a"]
		if e.DurationMS != 11_000 || e.Bytes != 1_100_000 || e.FirstFrameMS != 300 || e.PlayedMS != 10_000 || e.FreezeMS != 200 || e.Device != "tv" || e.Height != 360 {
			t.Errorf("got %+v", e)
		}
		if b.Report("n1.a", last) {
			t.Error("a report after the summary was accepted")
		}
	})
}

func TestFreezesShowEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runCollector(t)
		b.join("n1.a", "/", chromeAgent).connect()
		time.Sleep(20 * time.Second)
		for range 25 {
			b.Report("n1.a", Playback{Played: time.Second, Freezes: 1, Frozen: time.Second})
			time.Sleep(time.Second)
		}
		var times []int
		for _, e := range b.emitted(schema.SessionUsage) {
			times = append(times, e.Time.Second())
		}
		if want := []int{5, 20, 30, 40}; !slices.Equal(times, want) {
			t.Errorf("got usage at the seconds %v, want %v", times, want)
		}
	})
}

func TestPlayerSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runCollector(t)
		for i := range 20 {
			for _, id := range []string{"closes", "stops", "stays"} {
				if i >= 10 && id == "stops" {
					continue
				}
				if err := b.OpenPlayer(Player{ID: id, Protocol: schema.HLS, Room: "room"}); err != nil {
					t.Fatal(err)
				}
				b.Report(id, Playback{Played: time.Duration(10-i%2*3) * time.Second})
			}
			time.Sleep(10 * time.Second)
		}
		b.ClosePlayer("closes", "closed-by-peer", false)
		b.Flush(t.Context())
		summaries := checkUsage(t, b.emitted())
		for id, want := range map[string]string{"closes": "170000 closed-by-peer false", "stops": "85000 reports-stopped false", "stays": "170000 drained true"} {
			e := summaries[id]
			if got := fmt.Sprint(e.DurationMS, " ", e.Cause, " ", e.Moved); got != want {
				t.Errorf("%s: got %s, want %s", id, got, want)
			}
		}
	})
}

func TestRoomEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runCollector(t, func(c *Config) {
			c.RoomState = func(string) events.State {
				return events.State{Participants: []events.Participant{{Participant: "p1", Identity: "bob"}}}
			}
		})
		log := func(t events.Type, data string) {
			b.OnLogEvent(events.Event{Time: events.Time(time.Now()), Room: "room", Type: t, Data: json.RawMessage(data)})
		}
		log(events.MessageSent, `{"text":"private"}`)
		log(events.RecordingReady, `{"recording":"r1"}`) // comes through OnRecording
		log(events.CallEnded, `{"id":"c1","from":"alice","name":"private","data":"private","created":"1999-12-31T23:59:00Z"}`)
		log(events.PathChanged, `{"participant":"p1","publication":"alice","before":"direct","after":"gateway","cause":"loss"}`)
		log(events.RoomEnded, `{}`)
		b.OnRecording("room", events.RecordingFailed, events.Recording{Recording: "r1", Error: "private", URL: "private", Duration: 7, Bytes: 9})
		want := []schema.Event{
			{Type: "call.ended", Call: "c1", Identity: "alice", DurationMS: 60_000},
			{Type: schema.PathChanged, Session: "p1", Role: "viewer", Identity: "bob", Publication: "alice", Before: "direct", After: "gateway", Cause: "loss"},
			{Type: schema.RoomEnded},
			{Type: "recording.failed", Recording: "r1", DurationMS: 7, Bytes: 9},
		}
		for i := range want {
			e := &want[i]
			e.Version, e.ID, e.Time, e.Node, e.Region, e.Room = 1, fmt.Sprint(b.idPrefix, i+1), time.Now().UTC(), "n1", "eu", "room"
		}
		if got := b.emitted(); !slices.Equal(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestIdentities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := &keyStore{}
		export := func(mode Identities, registry *keyStore, publication string) (identity, name string) {
			b := runCollector(t, func(c *Config) { c.Identities, c.Registry = mode, registry })
			if err := b.OpenPlayer(Player{ID: "a", Identity: "alice", Publication: publication}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(keyTimeout)
			e := b.only(schema.SessionStarted)
			return e.Identity, e.Publication
		}
		hash, name := export("", shared, "alice")
		if len(hash) != 32 || name != hash {
			t.Errorf("got %q and %q, want the same hash twice", hash, name)
		}
		if other, name := export(HashIdentities, shared, "main"); other != hash || name != "main" {
			t.Errorf("another node: got %q and %q, want %q and main", other, name, hash)
		}
		if other, _ := export(HashIdentities, &keyStore{}, ""); other == hash {
			t.Error("another cluster has the same hash")
		}
		if identity, name := export(OmitIdentities, shared, "alice-screen"); identity+name != "" {
			t.Errorf("omit: got %q and %q", identity, name)
		}
		if identity, name := export(HashIdentities, &keyStore{readOnly: true}, "alice"); identity+name != "" {
			t.Errorf("without a key: got %q and %q", identity, name)
		}
	})
}

func TestFullQueueDropsAndLogs(t *testing.T) {
	var log bytes.Buffer
	emitted := 0
	c := New(Config{Log: slog.New(slog.NewTextHandler(&log, nil)), Emit: func(schema.Event) { emitted++ }})
	c.queue = make([]schema.Event, maxQueued-1, maxQueued)
	for range 4 {
		c.OnLogEvent(events.Event{Type: events.RoomEnded})
	}
	c.Flush(t.Context())
	if emitted != maxQueued || c.dropped.Load() != 3 || !strings.Contains(log.String(), "total=3") {
		t.Errorf("got %d events, %d drops and the log %q", emitted, c.dropped.Load(), &log)
	}
}

func TestFlushMakesRoomForSummaries(t *testing.T) {
	var last schema.Event
	c := New(Config{Countries: &Countries{}, Log: slog.New(slog.DiscardHandler), Emit: func(e schema.Event) { last = e }})
	c.queue = make([]schema.Event, maxQueued-1, maxQueued)
	if err := c.OpenPlayer(Player{ID: "a"}); err != nil {
		t.Fatal(err)
	}
	c.Flush(t.Context())
	if last.Type != schema.SessionSummary {
		t.Errorf("got %+v last, want the summary", last)
	}
}

func BenchmarkSessionLife(b *testing.B) {
	registry := &keyStore{keys: []cluster.Key{{Secret: make([]byte, 32)}}}
	c := New(Config{Countries: &Countries{}, Registry: registry, Emit: func(schema.Event) {}})
	r := httptest.NewRequestWithContext(b.Context(), http.MethodPost, "/", nil)
	r.Header.Set("User-Agent", "Lavf/61")
	s := &simulatedSession{c: c}
	s.event = session.Event{Session: "n1.a", Labels: session.Labels{Room: "room", Identity: "alice", Value: s}, Usage: s.connect().usage}
	b.ReportAllocs()
	for b.Loop() {
		done := c.Expect(s.event.Labels, r)
		s.emit(session.Joined, "")
		done()
		s.emit(session.Left, diagnosis.CauseDeleted)
		c.deliver()
	}
}
