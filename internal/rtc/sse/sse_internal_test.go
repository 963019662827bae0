package sse

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// Event types that these tests use in addition to Reconnect.
const (
	active   Type = "active"
	inactive Type = "inactive"
	layers   Type = "layers"
)

var advertised = []Type{active, inactive, layers, Reconnect}

func newSession() *Session { return &Session{Types: advertised, States: []Type{layers}} }

// read returns the events that a new reader of the stream gets.
func read(s *stream, lastID string) (events []string, last bool) {
	t := s.attach(lastID)
	defer s.detach(t)
	text, upTo, last := s.next(t)
	for block := range strings.SplitSeq(strings.TrimSuffix(string(text), "\n\n"), "\n\n") {
		if block != "" {
			events = append(events, block)
		}
	}
	if len(text) > 0 {
		s.markSent(t, upTo)
	}
	return events, last
}

func openStream(t *testing.T, v *Session, types ...Type) *stream {
	t.Helper()
	secret, err := v.open(types)
	if err != nil {
		t.Fatal(err)
	}
	s, err := v.stream(secret)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func emit(t *testing.T, v *Session, kind Type, data any) {
	t.Helper()
	if err := v.Emit(kind, data); err != nil {
		t.Fatal(err)
	}
}

func stand(t *testing.T, v *Session, kind Type, data any) {
	t.Helper()
	if err := v.Stand(kind, data); err != nil {
		t.Fatal(err)
	}
}

func setInactive(t *testing.T, v *Session) {
	t.Helper()
	if err := v.Clear(inactive, struct{}{}, active, layers); err != nil {
		t.Fatal(err)
	}
}

func text(id int, kind Type, data string) string {
	return fmt.Sprintf("id: %d\nevent: %s\ndata: %s", id, kind, data)
}

func TestQueueKeepsNewestEvents(t *testing.T) {
	v := newSession()
	s := openStream(t, v, Reconnect)
	for n := range maxQueue + 10 {
		emit(t, v, Reconnect, Move{URL: fmt.Sprint(n)})
		emit(t, v, active, struct{}{}) // not subscribed by this stream
	}
	got, _ := read(s, "")
	if want := text(2*10+1, Reconnect, `{"url":"10"}`); len(got) != maxQueue || got[0] != want {
		t.Errorf("got %d events starting with %q, want %d from %q", len(got), got[0], maxQueue, want)
	}
	got, _ = read(s, "")
	if len(got) != 0 {
		t.Errorf("sent again: %q", got)
	}
}

// TestLastEventID checks that a stream resumes at the client's ID, whether that is
// behind or ahead of the last event sent.
func TestLastEventID(t *testing.T) {
	v := newSession()
	s := openStream(t, v, Reconnect)
	for n := range 4 {
		emit(t, v, Reconnect, Move{URL: fmt.Sprint(n)})
	}
	for _, tc := range []struct {
		lastID string
		want   int // events
	}{{"", 4}, {"", 0}, {"2", 2}, {"nonsense", 0}, {"0", 4}, {"99", 0}, {"4", 0}, {"-1", 0}, {"3", 1}} {
		if got, _ := read(s, tc.lastID); len(got) != tc.want {
			t.Errorf("Last-Event-ID %q: got %q, want %d", tc.lastID, got, tc.want)
		}
	}
}

func TestStatesReplaceOlderOnes(t *testing.T) {
	v := newSession()
	s := openStream(t, v, advertised...)
	stand(t, v, active, struct{}{})
	stand(t, v, layers, map[string]any{"1": []int{1}})
	emit(t, v, Reconnect, Move{})
	stand(t, v, layers, map[string]any{"1": []int{2}})
	got, _ := read(s, "")
	want := []string{text(1, active, "{}"), text(3, Reconnect, "{}"), text(4, layers, `{"1":[2]}`)}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	late := openStream(t, v, advertised...)
	got, _ = read(late, "")
	if !slices.Equal(got, []string{text(5, active, "{}"), text(6, layers, `{"1":[2]}`)}) {
		t.Errorf("a late stream begins with %q", got)
	}
	setInactive(t, v)
	for _, x := range []*stream{s, late, openStream(t, v, advertised...)} {
		got, _ = read(x, "")
		if fresh := x != s && x != late; fresh && len(got) != 0 || !fresh && !slices.Equal(got, []string{text(7, inactive, "{}")}) {
			t.Errorf("after inactive: got %q", got)
		}
	}
	stand(t, v, active, struct{}{})
	got, _ = read(openStream(t, v, layers), "")
	if len(got) != 0 {
		t.Errorf("got %q, want no layers of the previous publication", got)
	}
}

// TestOnlyTheReaderIsWoken checks that a replaced reader does not consume the wake-up
// for an event.
func TestOnlyTheReaderIsWoken(t *testing.T) {
	v := newSession()
	s := openStream(t, v, Reconnect)
	before := s.attach("")
	now := s.attach("")
	emit(t, v, Reconnect, Move{})
	if len(before.wake) != 0 || len(now.wake) != 1 {
		t.Errorf("got %d wake-ups for the old reader and %d for the new one, want 0 and 1", len(before.wake), len(now.wake))
	}
	s.detach(now)
	emit(t, v, Reconnect, Move{}) // there is no reader
	if got, _ := read(s, ""); len(got) != 2 {
		t.Errorf("got %q, want both", got)
	}
}

func TestNoEncodingWithoutStreams(t *testing.T) {
	v := newSession()
	stand(t, v, active, struct{}{})
	stand(t, v, layers, map[string]any{"1": []int{1}})
	if v.last != 0 {
		t.Errorf("%d events were encoded", v.last)
	}
	want := []string{text(1, active, "{}"), text(2, layers, `{"1":[1]}`)}
	if got, _ := read(openStream(t, v, advertised...), ""); !slices.Equal(got, want) {
		t.Errorf("the first stream begins with %q, want %q", got, want)
	}
}

func TestEventsAreOneLine(t *testing.T) {
	v := newSession()
	s := openStream(t, v, Reconnect)
	emit(t, v, Reconnect, Move{URL: "a\nb\rc\u2028d"})
	if got, _ := read(s, ""); len(got) != 1 || strings.Count(got[0], "\n") != 2 || strings.Contains(got[0], "\r") {
		t.Errorf("got %q", got)
	}
	if err := v.Emit(layers, func() {}); err == nil {
		t.Error("Emit accepted data that cannot be encoded")
	}
}

func TestStreamsEndWithTheSession(t *testing.T) {
	v := newSession()
	s := openStream(t, v, advertised...)
	stand(t, v, active, struct{}{})
	setInactive(t, v)
	v.End()
	got, last := read(s, "")
	if !slices.Equal(got, []string{text(1, active, "{}"), text(2, inactive, "{}")}) || !last {
		t.Errorf("got %q, %t", got, last)
	}
	stand(t, v, active, struct{}{})
	emit(t, v, Reconnect, Move{})
	got, _ = read(s, "")
	if len(got) != 0 {
		t.Errorf("after the end: %q", got)
	}
	if _, err := v.open(advertised); !errors.Is(err, session.ErrNotFound) {
		t.Errorf("opened after the end: %v", err)
	}
	if _, err := v.openLink(); !errors.Is(err, session.ErrNotFound) {
		t.Errorf("opened after the end: %v", err)
	}
}

func TestStreamsAreBounded(t *testing.T) {
	v := newSession()
	if _, err := v.openLink(); err != nil {
		t.Fatal(err)
	}
	var secret string
	for range maxStreams {
		var err error
		if secret, err = v.open(advertised); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := v.open(advertised); !errors.Is(err, ErrTooManyStreams) {
		t.Errorf("one more: %v", err)
	}
	if err := v.closeStream(secret); err != nil {
		t.Error(err)
	}
	if err := v.closeStream(""); !errors.Is(err, ErrNoStream) {
		t.Errorf("the stream of the Link URL by an empty secret: %v", err)
	}
	if _, err := v.open(advertised); err != nil {
		t.Errorf("after one was ended: %v", err)
	}
}

// FuzzTypes checks that any body yields only advertised types, or an error of bounded
// length.
func FuzzTypes(f *testing.F) {
	for _, seed := range []string{"", `["active"]`, `["active","bogus"]`, `[]`, `{}`, `[1]`, "null", `["active","active"]`, `["\u0000"]`, strings.Repeat(`["`, 9)} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		types, err := parseTypes(body, advertised)
		var refused *negotiate.OfferError
		if err != nil {
			if !errors.As(err, &refused) || len(refused.Detail) > 4096 || strings.ContainsAny(refused.Detail, "\r\n") {
				t.Errorf("refused by %v", err)
			}
			return
		}
		if len(types) == 0 || len(types) > len(advertised) {
			t.Errorf("got %q", types)
		}
		for _, k := range types {
			if !slices.Contains(advertised, k) {
				t.Errorf("%q is not advertised", k)
			}
		}
	})
}

// TestReconnect checks that the event reaches both current and later readers.
func TestReconnect(t *testing.T) {
	v := newSession()
	reconnect := func(to Move, want bool) {
		t.Helper()
		if got, err := v.Reconnect(to); err != nil || got != want {
			t.Errorf("notified: got %t, %v, want %t", got, err, want)
		}
	}
	reconnect(Move{URL: "1"}, false)
	s := openStream(t, v, Reconnect)
	if got, _ := read(s, ""); !slices.Equal(got, []string{text(1, Reconnect, `{"url":"1"}`)}) {
		t.Errorf("a later reader got %q", got)
	}
	reconnect(Move{URL: "2"}, false)
	other := openStream(t, v, active)
	defer other.detach(other.attach(""))
	reconnect(Move{URL: "3"}, false)
	defer s.detach(s.attach(""))
	offset := uint32(0)
	reconnect(Move{URL: "4", Video: &offset}, true)
	if got, _ := read(s, ""); len(got) != 3 || got[2] != text(5, Reconnect, `{"url":"4","rtp_offset":0}`) {
		t.Errorf("the reader got %q", got)
	}
}

func TestGaugeEmitsOnlyChanges(t *testing.T) {
	n := 1
	v := newSession()
	v.Gauge = &Gauge{Type: "count", Look: func() any { return n }}
	v.Types = append(slices.Clone(advertised), "count")
	poll := func(s *stream, want ...string) {
		t.Helper()
		if !s.hasGauge() {
			t.Fatal("the stream has no gauge")
		}
		if err := s.pollGauge(); err != nil {
			t.Fatal(err)
		}
		if got, _ := read(s, ""); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	s := openStream(t, v, "count")
	poll(s, text(1, "count", "1"))
	poll(s)
	n = 2
	poll(s, text(2, "count", "2"))
	poll(openStream(t, v, "count"), text(3, "count", "2"))
	if openStream(t, v, active).hasGauge() {
		t.Error("a stream without the type has the gauge")
	}
}

// Emit queues an event for all streams that subscribe to its type. data is encoded as
// JSON.
func (s *Session) Emit(kind Type, data any) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.put(kind, data)
}
