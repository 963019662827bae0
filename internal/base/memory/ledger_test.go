package memory

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

const mib = 1 << 20

// startLedger runs a ledger of 100 MiB, which child processes alone fill at 150 MiB.
func startLedger(t *testing.T, measure func() Pressure) *Ledger {
	t.Helper()
	limits := func() Limits { return Limits{Total: 200 * mib, Process: 200 * mib} }
	l := New(Config{Limits: limits, Measure: measure, Log: slog.New(slog.DiscardHandler)})
	go l.Run(t.Context())
	return l
}

func owner(host int, credential, identity, room string) Owner {
	subnet := netip.AddrFrom4([4]byte{10, 0, byte(host >> 8), byte(host)})
	return Owner{fairshare.Holder{Subnet: subnet, Credential: credential, Identity: identity}, room}
}

// hold opens a session that keeps its bytes until it is ended.
func hold(l *Ledger, o Owner, use Use, size int64) *Account {
	a := l.Open(o, use)
	a.OnEnd(a.Close)
	a.Set(size)
	return a
}

// cache adds a part that obeys its allowance.
func cache(a *Account, size int64) *Account {
	p := a.Part(Packets)
	p.OnShrink(func() { p.Set(min(p.Size(), p.Allowance())) })
	p.Set(size)
	return p
}

func settle() {
	time.Sleep(tickInterval / 2)
	synctest.Wait()
}

func isRefused(l *Ledger, o Owner) bool {
	a, err := l.Admit(o, Sessions, 1)
	a.Close()
	return errors.Is(err, ErrShort)
}

func TestLargestCallerGivesWayInSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, greedy, honest := startLedger(t, nil), owner(1, "g", "g", "a"), owner(2, "h", "h", "b")
		session, other := hold(l, greedy, Frames, 10*mib), hold(l, honest, Sessions, mib)
		cached, kept := cache(session, 60*mib), cache(other, 8*mib)
		settle()
		if cached.Allowance() != unlimited || isRefused(l, greedy) {
			t.Fatal("a caller was limited while there was enough")
		}

		session.Set(20 * mib)
		settle()
		if got := cached.Size(); got != 30*mib || isRefused(l, greedy) {
			t.Fatalf("got a cache of %d MiB, want it halved, and no refusal after that", got/mib)
		}

		session.Set(85 * mib)
		settle()
		if cached.Size() > mib || !isRefused(l, greedy) || session.Ended() {
			t.Fatalf("got a cache of %d bytes, want it dropped, new work refused and the session kept", cached.Size())
		}
		if isRefused(l, honest) || isRefused(l, owner(3, "n", "n", "a")) || kept.Allowance() != unlimited {
			t.Error("another caller had to give way")
		}

		session.Set(95 * mib)
		settle()
		if session.Ended() || kept.Size() != 0 {
			t.Fatalf("got a cache of %d bytes for the other caller, want it dropped in place of the session", kept.Size())
		}

		kept.Set(2 * mib)
		session.Set(101 * mib)
		settle()
		if !session.Ended() || other.Ended() {
			t.Error("want only the largest caller ended")
		}
		if u := l.Usage(5); u.Heap != 3*mib || u.Ended != 1 || !slices.Equal(u.Rooms, []RoomUsage{{"b", 3 * mib}}) {
			t.Errorf("got %+v, want only the other caller's 3 MiB, with a cache that is too small to help", u)
		}
	})
}

func TestAllowanceRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLedger(t, nil)
		cached := cache(hold(l, owner(1, "", "", "a"), Sessions, mib), 200*mib)
		settle()
		if cached.Size() != 0 || cached.Ended() {
			t.Fatalf("got a cache of %d bytes, want it dropped in place of the session", cached.Size())
		}
		time.Sleep(10 * tickInterval)
		if got := cached.Allowance(); got != unlimited {
			t.Errorf("got an allowance of %d, want none", got)
		}
	})
}

// Each session of the greedy caller is smaller than the honest one.
func TestManySmallSessionsCountTogether(t *testing.T) {
	honest := owner(1, "camera", "camera", "lobby")
	for name, nth := range map[string]func(n string, i int) Owner{
		"anonymous":                  func(n string, _ int) Owner { return owner(2, "", "", n) },
		"anonymous from anywhere":    func(n string, i int) Owner { return owner(2+i, "", "", n) },
		"guest with many joins":      func(n string, i int) Owner { return owner(2+i, "password", n, "lobby") },
		"tenant with many rooms":     func(n string, _ int) Owner { return Owner{fairshare.Holder{Credential: "tenant"}, n} },
		"behind the same proxy":      func(n string, _ int) Owner { return owner(1, "key", n, n) },
		"with the same credential":   func(n string, _ int) Owner { return owner(2, "camera", n, n) },
		"unknown caller in one room": func(string, int) Owner { return Owner{Room: "relayed"} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := startLedger(t, nil)
				session := hold(l, honest, Packets, 14*mib)
				cached := cache(session, 2*mib)
				for i := range 300 {
					hold(l, nth(fmt.Sprint(i), i), Frames, mib)
					synctest.Wait()
				}
				settle()
				if got := l.Usage(0).Heap; got > 100*mib || got < 90*mib {
					t.Errorf("got %d MiB in use, want just below 100", got/mib)
				}
				if session.Ended() || cached.Size() != 2*mib || isRefused(l, honest) {
					t.Error("the honest caller had to give way")
				}
				if !isRefused(l, nth("new", 300)) {
					t.Error("the greedy caller's new work was admitted")
				}
			})
		})
	}
}

func TestFullNodeRefusesInsteadOfEnding(t *testing.T) {
	for name, room := range map[string]func(int) string{"one room": func(int) string { return "show" }, "many rooms": func(i int) string { return fmt.Sprint(i) }} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := startLedger(t, nil)
				hold(l, owner(0, "host", "host", "show"), Packets, 8*mib)
				for i := 1; i < 1000; i++ {
					a, _ := l.Admit(owner(i, fmt.Sprint(i), fmt.Sprint(i), room(i)), Sessions, mib/4)
					a.OnEnd(a.Close)
					time.Sleep(time.Millisecond)
				}
				settle()
				if u := l.Usage(0); u.Ended != 0 || u.Heap < 79*mib || u.Heap > 90*mib {
					t.Errorf("got %d MiB in use and %d sessions ended, want 80 to 90 and none", u.Heap/mib, u.Ended)
				}
			})
		})
	}
}

func TestAudienceDoesNotEndTheLargestCallersSessions(t *testing.T) {
	for _, credential := range []string{"", "password"} {
		synctest.Test(t, func(t *testing.T) {
			l := startLedger(t, nil)
			for i := range 75 {
				hold(l, Owner{fairshare.Holder{Credential: "admin"}, fmt.Sprint(i)}, Sessions, mib)
			}
			for i := range 500 {
				a, _ := l.Admit(owner(i, credential, "", fmt.Sprint(i%75)), Sessions, mib/8)
				a.OnEnd(a.Close)
				time.Sleep(10 * time.Millisecond)
			}
			if u := l.Usage(0); u.Ended != 0 || u.Heap < 94*mib {
				t.Errorf("got %d MiB in use and %d sessions ended, want 95 and none", u.Heap/mib, u.Ended)
			}
			if isRefused(l, owner(1000, "other", "other", "new")) {
				t.Error("a small caller was refused")
			}
		})
	}
}

// A queue is dropped only at its next packet, or never if its track is idle.
func TestHTTPWaitsForQueuesToBeDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLedger(t, nil)
		requests := l.Open(Owner{}, HTTP)
		requests.Set(30 * mib)
		for range 20 {
			hold(l, owner(1, "", "", "public"), Queues, 4*mib)
		}
		settle()
		if got := requests.Allowance(); got != unlimited {
			t.Errorf("got an allowance of %d bytes for HTTP before the queues had time to shrink", got)
		}
		time.Sleep(tickInterval)
		if requests.Allowance() == unlimited {
			t.Error("HTTP does not give way although the queues have stayed")
		}
	})
}

func TestUnadmittedClientsEndNoSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLedger(t, nil)
		cameras := hold(l, Owner{fairshare.Holder{Credential: "admin"}, "cameras"}, Sessions, 70*mib)
		const minimum = 16 * mib
		requests := l.Open(Owner{}, HTTP)
		requests.OnShrink(func() { requests.Set(max(requests.Allowance(), minimum)) })
		requests.Set(40 * mib)
		hold(l, owner(1, "pending", "", ""), Connections, minimum)
		settle()
		if cameras.Ended() || cameras.IsFull() || requests.Size() != minimum {
			t.Fatalf("got ended=%t, full=%t and %d MiB for HTTP, want only HTTP to give way", cameras.Ended(), cameras.IsFull(), requests.Size()/mib)
		}
		cameras.Set(101 * mib)
		settle()
		if !cameras.Ended() {
			t.Error("a session that exceeds the limit by itself was kept")
		}
	})
}

func TestLaggingAudienceShrinksBeforeOthersEnd(t *testing.T) {
	for _, credential := range []string{"", "password"} {
		synctest.Test(t, func(t *testing.T) {
			l := startLedger(t, nil)
			cameras := hold(l, Owner{fairshare.Holder{Credential: "admin"}, "cameras"}, Sessions, 70*mib)
			healthy := hold(l, owner(100, "other", "", "other"), Sessions, 1).Part(Queues)
			healthy.Set(mib)
			var queues []*Account
			for i := range 40 {
				queue := hold(l, owner(i, credential, "", "show"), Sessions, 1).Part(Queues)
				queue.Set(mib) // it is dropped with the next packet, not at once
				queues = append(queues, queue)
			}
			settle()
			if u := l.Usage(0); u.Ended != 0 || cameras.Ended() || healthy.Allowance() != unlimited {
				t.Errorf("got %d sessions ended and an allowance of %d for another viewer, want only the audience to give way", u.Ended, healthy.Allowance())
			}
			if slices.ContainsFunc(queues, func(q *Account) bool { return !q.MustDrop(mib, time.Second) }) {
				t.Error("a lagging viewer keeps its queue")
			}
		})
	}
}

func TestQueuesThatDoNotShrinkEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLedger(t, nil)
		cameras := hold(l, Owner{fairshare.Holder{Credential: "admin"}, "cameras"}, Sessions, 70*mib)
		for i := range 40 {
			hold(l, owner(i, "", "", "show"), Sessions, 1).Part(Queues).Set(mib)
		}
		time.Sleep(2 * tickInterval)
		if u := l.Usage(0); u.Ratio > 1 || cameras.Ended() {
			t.Errorf("got %.2f of the limit in use and ended=%t, want at most 1 with the cameras kept", u.Ratio, cameras.Ended())
		}
	})
}

func TestAudienceAnswersForItsGrowth(t *testing.T) {
	for _, grows := range []string{"audience", "cameras"} {
		synctest.Test(t, func(t *testing.T) {
			l := startLedger(t, nil)
			cameras := hold(l, Owner{fairshare.Holder{Credential: "admin"}, "cameras"}, Sessions, 64*mib)
			var queues []*Account
			for i := range 1000 {
				queues = append(queues, hold(l, owner(i, "", "", ""), Sessions, 30<<10).Part(Queues))
			}
			settle()
			if grows == "cameras" {
				cameras.Add(16 * mib)
			} else {
				for _, queue := range queues {
					queue.Set(16 << 10)
				}
			}
			time.Sleep(2 * tickInterval) // the queues have a tick to shrink
			u := l.Usage(0)
			if u.Ratio > 1 || cameras.Ended() != (grows == "cameras") || grows == "cameras" && u.Ended != 1 {
				t.Errorf("growth of the %s: got %.2f of the limit, %d ended, the cameras among them: %t", grows, u.Ratio, u.Ended, cameras.Ended())
			}
		})
	}
}

func TestConnectionsWithoutARoomGiveWayToViewers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLedger(t, nil)
		for i := range 30 {
			hold(l, owner(i, "", "", "show"), Sessions, mib)
			hold(l, owner(100+i, "", "", ""), Sessions, 2*mib)
		}
		if isRefused(l, owner(200, "", "", "show")) || !isRefused(l, owner(201, "", "", "")) {
			t.Error("want a viewer admitted, and another connection refused")
		}
	})
}

func TestRoomOutputsCountForTheirPublisher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLedger(t, nil)
		honest := hold(l, owner(1, "h", "h", "lobby"), Packets, 30*mib)
		for i := range 12 {
			publisher := hold(l, owner(2, "tenant", "", fmt.Sprint(i)), Packets, mib)
			output := l.OpenRoom(fmt.Sprint(i), []Use{HLS, Processes}[i%2])
			output.OnEnd(output.Close)
			publisher.Close()
			output.Set(10 * mib)
		}
		settle()
		if u := l.Usage(0); honest.Ended() || u.Ended == 0 || u.Ratio > 1 {
			t.Errorf("got %+v, want some of the tenant's outputs ended", u)
		}
	})
}

func TestEndedSessionsAreNotCountedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLedger(t, nil)
		honest, slow := hold(l, owner(1, "", "", "a"), Packets, 20*mib), l.Open(owner(2, "", "", "b"), Frames)
		var ends atomic.Int32
		slow.OnEnd(func() { ends.Add(1) })
		slow.Set(150 * mib)
		time.Sleep(5 * tickInterval)
		if ends.Load() != 1 || honest.Ended() || honest.Allowance() != unlimited {
			t.Errorf("got %d calls of the callback, want 1, and the other caller untouched", ends.Load())
		}
	})
}

func TestMeasurementIsTheLastResort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pressure atomic.Int32
		l := startLedger(t, func() Pressure { return Pressure(pressure.Load()) })
		greedy, honest := owner(1, "", "", "a"), owner(2, "", "", "b")
		small := hold(l, honest, Packets, 2*mib)
		for range 40 {
			hold(l, greedy, Sessions, mib/4)
		}
		pressure.Store(int32(High))
		time.Sleep(5 * tickInterval)
		if !isRefused(l, greedy) || isRefused(l, honest) || l.Usage(0).Ended != 0 {
			t.Error("want only the largest caller refused, and nothing ended")
		}
		pressure.Store(int32(Critical))
		time.Sleep(time.Minute)
		if u := l.Usage(0); u.Ended < 25 || small.Ended() {
			t.Errorf("got %d sessions ended, want most of the largest caller's, and none of a small one", u.Ended)
		}
	})
}

func TestClosingRefundsEverything(t *testing.T) {
	l := startLedger(t, nil)
	var callers sync.WaitGroup
	for seed := range uint64(4) {
		callers.Go(func() {
			random := rand.New(rand.NewPCG(seed, 0))
			for range 200 {
				a := l.Open(owner(int(seed), "", "", "room"), Sessions)
				p := a.Part(Use(random.IntN(int(uses))))
				size := random.Int64N(60 * mib)
				callers.Go(func() { p.Part(Queues).Add(size); p.Set(size) })
				a.Add(size)
				a.Close()
			}
		})
	}
	callers.Wait()
	if u := l.Usage(1); u.Ratio != 0 || u.Heap != 0 || len(u.Rooms) != 0 {
		t.Errorf("got %+v, want an empty ledger", u)
	}
}

func TestChargingDoesNotAllocate(t *testing.T) {
	a := startLedger(t, nil).Open(Owner{}, Packets)
	if got := testing.AllocsPerRun(100, func() { a.Add(1); a.Set(a.Allowance() % 7) }); got != 0 {
		t.Errorf("got %v allocations, want none", got)
	}
}
