package direct

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const testRoom = "duo"

// fixture is a Service with a real hub and SFU. A participant's ID, identity and
// publication are its name, and its session is "pub-" and its name.
type fixture struct {
	*Service
	t   *testing.T
	hub *events.Hub

	mu       sync.Mutex // guards the fields below
	settings cluster.Room
	changes  []string
}

func personOf(name string) access.Participant {
	return access.Participant{Key: "identity " + name, Identity: name}
}

func withService(t *testing.T, test func(*fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, settings: cluster.Room{Name: testRoom, Direct: true}}
		log := slog.New(slog.DiscardHandler)
		f.hub = events.NewHub(events.Config{Sink: f.onEvent})
		rooms := sfu.NewRooms(sfu.Config{}, log)
		defer rooms.Close()
		f.Service = New(Config{
			Settings: func(string) (cluster.Room, bool) {
				f.mu.Lock()
				defer f.mu.Unlock()
				return f.settings, true
			},
			Publisher: func(session string) (access.Participant, bool) {
				return personOf(strings.TrimPrefix(session, "pub-")), true
			},
			Owns: func(string) bool { return true }, Load: func() float64 { return 0 }, Hub: f.hub, Rooms: rooms, Log: log,
		})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go f.Run(ctx)
		test(f)
	})
}

func (f *fixture) onEvent(e events.Event) {
	var c events.PathChange
	if (e.Type == events.ModeChanged || e.Type == events.PathChanged) && json.Unmarshal(e.Data, &c) == nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.changes = append(f.changes, fmt.Sprintf("%s>%s %s>%s %s", c.Publication, c.Participant, c.Before, c.After, c.Cause))
	}
}

func (f *fixture) configure(change func(*cluster.Room)) {
	f.mu.Lock()
	before := f.settings
	change(&f.settings)
	after := f.settings
	f.mu.Unlock()
	f.Apply(cluster.Change{Room: &after, Before: &before})
}

// join adds a participant that publishes at the gateway.
func (f *fixture) join(name string) {
	f.t.Helper()
	f.listen(name, "publish", "subscribe")
	f.hub.Publish(testRoom, events.PublicationStarted, events.Publication{Publication: name, Session: "pub-" + name, Identity: name})
}

// listen opens a participant's event stream, which replaces its previous one.
func (f *fixture) listen(name string, grants ...string) {
	f.t.Helper()
	listener, err := f.hub.ListenWith(testRoom, events.ListenOptions{Join: &events.Join{Participant: events.Participant{Participant: name, Identity: name, Grants: grants}}})
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(listener.Close)
}

func (f *fixture) leave(name string) {
	f.t.Helper()
	if _, err := f.hub.Remove(testRoom, name, events.CauseLeft); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) view(t events.Type, identity, publication string) {
	f.hub.Publish(testRoom, t, events.Session{Session: identity + "<" + publication, Role: "viewer", Identity: identity, Publication: publication})
}

func senderNamed(name string) Sender {
	return Sender{Participant: name, Person: personOf(name), Publish: true, Subscribe: true}
}

// report reports a good network, and the publications that the peer receives directly.
func (f *fixture) report(name string, direct ...string) {
	f.t.Helper()
	r := Report{Publications: []string{name}, Uplink: 5_000_000, Bitrate: 600_000}
	for _, publication := range direct {
		r.Paths = append(r.Paths, Path{publication, modeDirect, causeConnected})
	}
	f.send(senderNamed(name), r)
}

func (f *fixture) send(from Sender, r Report) {
	f.t.Helper()
	if err := f.Report(testRoom, from, r); err != nil {
		f.t.Fatal(err)
	}
	synctest.Wait()
}

// connectPair makes a call of two whose media is all direct.
func (f *fixture) connectPair() {
	f.t.Helper()
	f.join("ann")
	f.join("bob")
	f.report("ann")
	f.report("bob", "ann")
	f.report("ann", "bob")
	f.want("", "ann", "bob")
}

// want checks the room's reason, which is "" in direct mode, and its standby list.
func (f *fixture) want(reason string, standby ...string) Status {
	f.t.Helper()
	synctest.Wait()
	s, got := f.Status(testRoom), ""
	if s.Reason != nil {
		got = *s.Reason
	}
	if got != reason || (s.Mode == modeDirect) != (reason == "") || !slices.Equal(s.Standby, standby) {
		f.t.Fatalf("got %s, reason %q, standby %v; want reason %q, standby %v", s.Mode, got, s.Standby, reason, standby)
	}
	return s
}

func TestEachDirectionMovesByItself(t *testing.T) {
	withService(t, func(f *fixture) {
		f.want(reasonNoPeers)
		f.join("ann")
		f.report("ann")
		f.want("") // a sender that is alone keeps sending, for the next participant
		f.join("bob")
		f.view(events.SessionJoined, "bob", "ann")
		f.report("bob", "ann")
		f.want("") // Bob's session is still open
		f.view(events.SessionLeft, "bob", "ann")
		f.want("", "ann")
		f.report("ann", "bob")
		f.want("", "ann", "bob")
		f.send(senderNamed("bob"), Report{Publications: []string{"bob"}, Paths: []Path{{"ann", modeGateway, causeStalled}}})
		f.want("", "bob")
		f.hub.Publish(testRoom, events.RecordingStarted, events.Recording{Recording: "r"})
		f.want(reasonRecording)
		f.report("ann")
		want := []string{
			"> gateway>direct allowed", "ann>bob gateway>direct connected", "bob>ann gateway>direct connected",
			"ann>bob direct>gateway stalled", "> direct>gateway recording", "bob>ann direct>gateway recording",
		}
		if !slices.Equal(f.changes, want) {
			t.Errorf("got the changes %q, want %q", f.changes, want)
		}
	})
}

func TestALostGrantAppliesWithoutAReport(t *testing.T) {
	withService(t, func(f *fixture) {
		f.connectPair()
		f.listen("bob", "moderate")
		if bob := f.want("").Peers[1]; bob.Subscribe || len(bob.Publications) > 0 {
			t.Errorf("got %+v, want a peer that may neither receive nor send", bob.Peer)
		}
	})
}

func TestBlockersApplyAtOnce(t *testing.T) {
	for reason, block := range map[string]func(*fixture){
		reasonOff:       func(f *fixture) { f.configure(func(r *cluster.Room) { r.Direct = false }) },
		reasonRecording: func(f *fixture) { f.configure(func(r *cluster.Room) { r.Record = true }) },
		reasonHLS:       func(f *fixture) { f.configure(func(r *cluster.Room) { r.HLS = true }) },
		reasonMix:       func(f *fixture) { f.configure(func(r *cluster.Room) { r.Mix = &cluster.Mix{} }) },
		reasonViewer:    func(f *fixture) { f.view(events.SessionJoined, "", "ann") },
		reasonSize:      func(f *fixture) { f.join("cat"); f.join("dan") },
		reasonMuted: func(f *fixture) {
			f.hub.Publish(testRoom, events.PublicationMuted, events.Publication{Publication: "ann", Session: "pub-ann", Muted: events.Muted{Audio: true}})
		},
	} {
		t.Run(reason, func(t *testing.T) {
			withService(t, func(f *fixture) {
				f.connectPair()
				block(f)
				f.want(reason)
			})
		})
	}
}

func TestCallReturnsToDirectAfterAMinute(t *testing.T) {
	withService(t, func(f *fixture) {
		f.connectPair()
		f.view(events.SessionJoined, "eve", "")
		f.want(reasonViewer)
		f.view(events.SessionLeft, "eve", "")
		for range holdTime / reportInterval {
			f.report("ann")
			f.report("bob")
			f.want(reasonHold)
			time.Sleep(reportInterval)
		}
		f.want("")
	})
}

func TestThirdParticipant(t *testing.T) {
	withService(t, func(f *fixture) {
		f.connectPair()
		f.join("cat")
		f.view(events.SessionJoined, "cat", "ann")
		if s := f.want(""); s.Limit != 3 || s.Peers[0].MeshBitrate != 1_200_000 {
			t.Errorf("got %+v, want a limit of 3 and twice the bit rate", s)
		}
		f.leave("cat")
		f.want("", "bob") // its lingering session is not a plain viewer
	})
}

func TestPeersHaveOnlyTheirGrantsAndPublications(t *testing.T) {
	withService(t, func(f *fixture) {
		for _, name := range []string{"ann", "bob", "cat"} {
			f.join(name)
		}
		mute, deaf := senderNamed("bob"), senderNamed("cat")
		mute.Publish, deaf.Subscribe = false, false
		f.send(senderNamed("ann"), Report{Publications: []string{"ann", "bob", "nobody"}, Uplink: 5_000_000})
		f.send(mute, Report{Publications: []string{"bob"}, Paths: []Path{{"ann", modeDirect, causeConnected}}})
		f.send(deaf, Report{Publications: []string{"cat"}, Paths: []Path{{"ann", modeDirect, causeConnected}}})
		var got []string
		for _, p := range f.want("", "ann").Peers {
			got = append(got, fmt.Sprint(p.Peer, len(p.Paths)))
		}
		if want := []string{"{ann true [ann]} 0", "{bob true []} 1", "{cat false [cat]} 0"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestPeersEnd(t *testing.T) {
	withService(t, func(f *fixture) {
		f.connectPair()
		for range reportLifetime/reportInterval + 1 {
			time.Sleep(reportInterval)
			f.report("ann", "bob")
		}
		if s := f.want(""); len(s.Peers) != 1 {
			t.Errorf("got %+v after Bob stopped reporting, want only Ann", s.Peers)
		}
		f.leave("ann")
		f.leave("bob")
		f.want(reasonNoPeers)
		if len(f.calls) > 0 {
			t.Errorf("got %d calls in an empty room, want none", len(f.calls))
		}
	})
}

func TestReportIsRefused(t *testing.T) {
	withService(t, func(f *fixture) {
		f.join("ann")
		refused := func(r Report, problemType, detail string) {
			t.Helper()
			err := f.Report(testRoom, senderNamed("ann"), r)
			if p, ok := errors.AsType[*problem.Error](err); !ok || p.Type != problemType || !strings.HasPrefix(p.Detail, detail) {
				t.Errorf("%+v: got %v, want %s: %s", r, err, problemType, detail)
			}
		}
		for detail, r := range map[string]Report{
			"uplink":               {Uplink: -1},
			"bitrate":              {Bitrate: maxBitrate + 1},
			"rtt_ms":               {RTT: 1e300},
			"loss":                 {Loss: 1.01},
			"publications may":     {Publications: make([]string, maxPublications+1)},
			"publications[0]":      {Publications: []string{"a/b"}},
			"paths may":            {Paths: make([]Path, maxPaths+1)},
			"paths[0].publication": {Paths: []Path{{}}},
			"paths[0].path":        {Paths: []Path{{"a", "relay", causeMode}}},
			"paths[0].cause":       {Paths: []Path{{"a", modeGateway, causeConnected}}},
			"paths[1] repeats":     {Paths: []Path{{"a", modeGateway, causeMode}, {"a", modeGateway, causeMode}}},
		} {
			refused(r, "field-invalid", detail)
		}
		for range reportBurst {
			f.report("ann")
		}
		refused(Report{}, "too-many-messages", "")
		f.configure(func(r *cluster.Room) { r.Direct = false })
		refused(Report{}, "direct-off", "")
	})
}

func FuzzReport(f *testing.F) {
	f.Add([]byte(`{"publications":["ann"],"uplink":10000000000,"rtt_ms":60000,"loss":1,"paths":[{"publication":"ann","path":"direct","cause":"connected"}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		p := &peer{Sender: senderNamed("ann"), reported: time.Now()}
		if json.Unmarshal(text, &p.report) != nil || p.report.check() != nil {
			return
		}
		c := &call{peers: map[string]*peer{"ann": p}}
		c.update(&observation{
			now: p.reported, settings: cluster.Room{Direct: true},
			Participants: []events.Participant{{Participant: "ann"}}, Publications: []events.Publication{{Publication: "ann"}},
			publisher: func(string) (access.Participant, bool) { return p.Person, true },
		})
		if s := c.status(); s.Limit < 1 || s.Limit > maxLimit || len(s.Standby) > 0 {
			t.Errorf("got %+v for a single peer", s)
		}
	})
}
