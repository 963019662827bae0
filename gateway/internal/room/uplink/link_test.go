package uplink

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const mbit = 1_000_000

// fakeNode has viewers of 1 Mbit/s.
type fakeNode struct {
	*Link
	mu      sync.Mutex // guards the fields below
	started []sfu.Flow
	traffic Traffic

	redundancy atomic.Int64 // the last limit
}

func startNode(t *testing.T, limit int64) *fakeNode {
	t.Helper()
	n := &fakeNode{}
	n.Link = New(Config{
		Limit: limit, Log: slog.New(slog.DiscardHandler), LimitRedundancy: n.redundancy.Store,
		Traffic: func() Traffic {
			n.mu.Lock()
			defer n.mu.Unlock()
			return n.traffic
		},
		Flows: func() []sfu.Flow {
			n.mu.Lock()
			defer n.mu.Unlock()
			return slices.Clone(n.started)
		},
	})
	go n.Run(t.Context())
	time.Sleep(sampleInterval / 2)
	return n
}

// send offers Mbit/s to a link for some seconds.
func (n *fakeNode) send(seconds int, offered, capacity uint64) {
	for range seconds {
		n.mu.Lock()
		n.traffic.Packets += 100 * offered
		n.traffic.Payload += 100 * offered * (1250 - packetOverhead)
		if offered > capacity {
			n.traffic.Dropped += 100 * (offered - capacity)
			n.traffic.FullAt = time.Now()
		}
		n.mu.Unlock()
		time.Sleep(time.Second)
	}
}

type viewer struct {
	node              *fakeNode
	event             session.Event
	done              func()
	connected, closed bool
}

// offer returns nil if the viewer is refused.
func (n *fakeNode) offer(host byte) *viewer { return n.offerAs(host, "") }

// offerAs is offer with a credential, which is also the viewer's identity.
func (n *fakeNode) offerAs(host byte, credential string) *viewer {
	holder := fairshare.Holder{Subnet: netip.AddrFrom4([4]byte{192, 0, 2, host}), Credential: credential, Identity: credential}
	v := &viewer{node: n}
	v.event = session.Event{
		Type: session.Joined, Session: fmt.Sprintf("%p", v), Labels: session.Labels{Value: v},
		Connected: func() bool { return v.connected }, Usage: func() session.Usage { return session.Usage{} },
		Close: func(diagnosis.Cause) {
			v.closed = true
			v.setFlow(0, false)
			n.OnSession(session.Event{Type: session.Left, Session: v.event.Session, Labels: v.event.Labels})
		},
	}
	var err error
	v.done, err = n.Reserve(v.event.Labels, holder, sfu.Flow{Rate: mbit, Sending: true})
	if err != nil {
		return nil
	}
	return v
}

func (v *viewer) answer() *viewer {
	v.node.OnSession(v.event)
	v.done()
	return v
}

// setFlow starts the viewer or changes its flow. The rate 0 ends it.
func (v *viewer) setFlow(rate int64, sending bool) {
	n := v.node
	n.mu.Lock()
	defer n.mu.Unlock()
	n.started = slices.DeleteFunc(n.started, func(f sfu.Flow) bool { return f.Session == v.event.Session })
	if rate > 0 {
		n.started = append(n.started, sfu.Flow{Session: v.event.Session, Rate: rate, Sending: sending})
	}
}

// wantRoom checks how many of 100 concurrent offers are admitted, and lets them fail.
func (n *fakeNode) wantRoom(t *testing.T, want int64) {
	t.Helper()
	var got atomic.Int64
	fail := make(chan struct{})
	for range 100 {
		go func() {
			if v := n.offer(1); v != nil {
				got.Add(1)
				<-fail
				v.done()
			}
		}()
	}
	synctest.Wait()
	close(fail)
	synctest.Wait()
	if got.Load() != want {
		t.Errorf("got %d offers admitted, want %d", got.Load(), want)
	}
}

func TestViewerCountsOnceInEveryState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 5*mbit)
		n.wantRoom(t, 5)
		v := n.offer(1)
		n.wantRoom(t, 4)
		v.answer()
		n.wantRoom(t, 4)
		v.connected = true
		time.Sleep(time.Minute)
		n.wantRoom(t, 4)
		v.setFlow(mbit, true)
		n.wantRoom(t, 4)
		time.Sleep(maxSumAge)
		n.wantRoom(t, 4)
		n.offer(1).answer().event.Close(diagnosis.CauseNoICE)
		n.wantRoom(t, 4)
	})
}

func TestUnusedReservationsGiveWay(t *testing.T) {
	for _, state := range []string{"slow body", "unconnected", "rtsp without play"} {
		t.Run(state, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startNode(t, 3*mbit)
				var held []*viewer
				for range 3 {
					v := n.offer(1)
					if state == "rtsp without play" {
						v.connected, v.event.Labels.Protocol = true, "rtsp"
					}
					held = append(held, v)
					if state != "slow body" {
						v.answer()
					}
				}
				for host := range byte(2) {
					n.offer(2 + host).answer().connected = true
					n.wantRoom(t, 0)
				}
				if n.offer(4) != nil {
					t.Error("a caller has displaced a recent offer with an equal share")
				}
				time.Sleep(staleAfter)
				n.wantRoom(t, 1)
				last := n.offer(1).answer()
				for i, v := range held {
					if state == "slow body" {
						v.answer()
					}
					if !v.closed {
						t.Errorf("session %d could still connect", i)
					}
				}
				last.event.Close(diagnosis.CauseNoICE)
				n.wantRoom(t, 1)
			})
		})
	}
}

func TestOtherTrafficAndRelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 5*mbit)
		for range 2 {
			if !n.ReserveRelay("r", "n2", 3*mbit) || n.ReserveRelay("r", "n3", 3*mbit) {
				t.Error("want room for the first node only")
			}
		}
		n.wantRoom(t, 2)
		for range 20 {
			n.mu.Lock()
			n.traffic.Other += 3 * mbit / 8
			n.mu.Unlock()
			time.Sleep(time.Second)
		}
		n.wantRoom(t, 1)
		time.Sleep(time.Minute)
		n.wantRoom(t, 5)
	})
}

func TestBacklogsShareTheSpareRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 4*mbit)
		for range 2 {
			if !n.AllowBacklog(2*mbit) || n.AllowBacklog(mbit) {
				t.Error("want room for the first backlog only")
			}
			time.Sleep(time.Second)
		}
		for range 3 {
			n.offer(1)
		}
		if n.AllowBacklog(mbit) {
			t.Error("a backlog has taken the rate of admitted viewers")
		}
	})
}

func TestLearnedCapacity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 0)
		for range 5 { // bursts teach nothing
			n.send(minReadings-1, 30, 20)
			n.send(1, 5, 20)
		}
		n.wantRoom(t, 100)
		n.send(10, 30, 20)
		n.send(1, 3, 2) // the viewers leave
		n.send(60, 20, 20)
		if limit, _ := n.rates(); limit/mbit != 18 { // a refusal would start a probe
			t.Errorf("got the limit %d, want 18 Mbit/s", limit)
		}
		time.Sleep(doublingTime - time.Minute)
		if limit, _ := n.rates(); limit/mbit != 37 {
			t.Errorf("got the limit %d, want 37 Mbit/s", limit)
		}
		time.Sleep(forgetAfter - doublingTime + time.Second)
		if limit, _ := n.rates(); limit != 0 {
			t.Errorf("got the limit %d, want it forgotten", limit)
		}
		n.send(10, 30, 10)
		n.wantRoom(t, 9)
		n.send(minReadings, 30, 1000)
		n.wantRoom(t, 100)
	})
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 50*mbit)
		n.send(10, 30, 20)
		n.wantRoom(t, 50)
	})
}

func TestFalseLimitGoesAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 0)
		n.Attach(n.offer(1).event.Labels, func() sfu.Flow { return sfu.Flow{Rate: mbit / 2, Sending: true} }, func() {})
		n.send(minReadings, 2, 1)
		time.Sleep(probeAfter)
		n.wantRoom(t, 1) // although the limit is below one stream
		time.Sleep(10 * time.Second)
		if limit, _ := n.rates(); limit != 0 {
			t.Errorf("got the limit %d, want it forgotten", limit)
		}
	})
}

func TestFullLinkEndsProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 0)
		n.send(10, 30, 20)
		n.send(5, 18, 20)
		n.wantRoom(t, 18)
		n.send(2, 18, 20)
		n.wantRoom(t, 24)
		for range 10 {
			n.send(1, 21, 20)
			n.wantRoom(t, 18)
			n.send(3, 18, 20)
			n.wantRoom(t, 18)
		}
	})
}

func TestDownloadsCountByClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 10*mbit)
		clients := []string{"127.0.0.1", "192.0.2.1", "192.0.2.2", "2001:db8::"}
		for i := range clients {
			for range 10 {
				for _, client := range clients[:i+1] {
					n.CountDownload(netip.MustParseAddr(client), 100*mbit)
				}
				time.Sleep(time.Second)
			}
			n.wantRoom(t, int64(10-i))
		}
	})
}

func TestOnlyAnsweredOfferDisplaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, mbit)
		slow := n.offer(1).answer()
		time.Sleep(staleAfter)
		n.offer(2).done()
		if slow.closed {
			t.Fatal("an offer that failed has displaced a viewer")
		}
		late := n.offer(2)
		slow.connected = true
		late.answer()
		if slow.closed || !late.closed {
			t.Error("want only the viewer that has connected in the meantime to stay")
		}
		n.wantRoom(t, 0)
	})
}

func TestRefusalsShareOneSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, mbit)
		v, visits := n.offer(0), 0
		v.event.Connected = func() bool { visits++; return false }
		v.answer()
		n.offer(1)
		visits = 0
		for host := range byte(200) {
			if n.offer(host) != nil || visits > 0 {
				t.Fatalf("offer %d: got %d visits, want a refusal without any", host, visits)
			}
		}
	})
}

func TestRaiseCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, 5*mbit)
		joining, started := n.offer(1).answer().event.Labels, session.Labels{Value: 1}
		for range 10 {
			if n.Raise(joining, mbit, 2*mbit) != nil || n.Raise(started, mbit, 3*mbit) != nil || n.Raise(started, mbit, 5*mbit) == nil {
				t.Fatal("want only the last one refused")
			}
		}
		n.wantRoom(t, 1)
		time.Sleep(maxSumAge) // the started one has paused again
		n.wantRoom(t, 3)
	})
}
