package ratelimit

import (
	"context"
	"errors"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

func subnetOf(addrPort string) netip.Addr { return Subnet(netip.MustParseAddrPort(addrPort).Addr()) }

func wantProblem(t *testing.T, err error, name string) {
	t.Helper()
	var p *problem.Error
	if !errors.As(err, &p) || p.Type != name {
		t.Errorf("got %v, want %s", err, name)
	}
}

func TestPasswordLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPasswords()
		ctx, from := t.Context(), subnetOf("192.0.2.1:1000")
		for i := range roomPasswordBurst {
			finish, err := p.Begin(ctx, from, "a")
			if err != nil {
				t.Fatalf("attempt %d: %v", i+1, err)
			}
			for range 20 { // correct passwords are not counted
				finish(true)
				if finish, err = p.Begin(ctx, from, "a"); err != nil {
					t.Fatalf("after a correct one: %v", err)
				}
			}
			finish(false)
		}
		_, err := p.Begin(ctx, from, "a")
		wantProblem(t, err, "too-many-passwords")
		if _, err := p.Begin(ctx, from, "b"); err != nil {
			t.Errorf("another room: %v", err)
		}
		from = subnetOf("192.0.2.2:1000")
		if _, err := p.Begin(ctx, from, "a"); err != nil {
			t.Errorf("another address: %v", err)
		}
		from = subnetOf("192.0.2.1:2000")
		time.Sleep(time.Minute/roomPasswordBurst + time.Millisecond)
		finish, err := p.Begin(ctx, from, "a")
		if err != nil {
			t.Fatalf("a while later: %v", err)
		}
		finish(false)
		_, err = p.Begin(ctx, from, "a")
		wantProblem(t, err, "too-many-passwords")
	})
}

// Thirty concurrent attempts from one address are all checked if they are correct.
// Otherwise only five are.
func TestConcurrentPasswordAttempts(t *testing.T) {
	// The rounds differ in how the goroutines interleave.
	for round := range 400 {
		correct := round%2 == 0
		synctest.Test(t, func(t *testing.T) {
			p := NewPasswords()
			var checked, refused, peak, running atomic.Int64
			var wg sync.WaitGroup
			for range 30 {
				wg.Go(func() {
					ctx, from := t.Context(), subnetOf("192.0.2.1:1000")
					finish, err := p.Begin(ctx, from, "a")
					if err != nil {
						wantProblem(t, err, "too-many-passwords")
						refused.Add(1)
						return
					}
					checked.Add(1)
					peak.Store(max(peak.Load(), running.Add(1)))
					time.Sleep(60 * time.Millisecond) // the cost of a hash
					running.Add(-1)
					finish(correct)
				})
			}
			wg.Wait()
			want := int64(30)
			if !correct {
				want = roomPasswordBurst
			}
			if checked.Load() != want || checked.Load()+refused.Load() != 30 || peak.Load() > roomPasswordBurst {
				t.Errorf("correct %t: %d checked, %d at once, %d refused; want %d checked, %d at once", correct, checked.Load(), peak.Load(), refused.Load(), want, roomPasswordBurst)
			}
			if len(p.queues) != 0 {
				t.Errorf("correct %t: %d attempts are still running", correct, len(p.queues))
			}
		})
	}
}

func TestWaitingAttemptIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPasswords()
		ctx, cancel := context.WithCancel(t.Context())
		from := subnetOf("192.0.2.1:1000")
		var running []func(bool)
		for range roomPasswordBurst {
			finish, err := p.Begin(ctx, from, "a")
			if err != nil {
				t.Fatal(err)
			}
			running = append(running, finish)
		}
		time.AfterFunc(time.Second, cancel)
		_, err := p.Begin(ctx, from, "a")
		wantProblem(t, err, "too-slow")
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want context.Canceled", err)
		}
		for _, finish := range running {
			finish(false)
		}
	})
}

// Guessing at many rooms must not keep a node busy with hashes.
func TestPasswordLimitAcrossRooms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPasswords()
		ctx, from := t.Context(), subnetOf("192.0.2.1:1000")
		room := 0
		attempt := func() (func(bool), error) {
			room++
			return p.Begin(ctx, from, strconv.Itoa(room))
		}
		for i := range anyPasswordBurst {
			finish, err := attempt()
			if err != nil {
				t.Fatalf("attempt %d: %v", i+1, err)
			}
			for range 20 { // a class behind one address knows its passwords
				finish(true)
				if finish, err = attempt(); err != nil {
					t.Fatalf("after a correct one: %v", err)
				}
			}
			finish(false)
		}
		_, err := attempt()
		wantProblem(t, err, "too-many-failures")
		from = subnetOf("192.0.2.2:1000")
		if _, err := attempt(); err != nil {
			t.Errorf("another address: %v", err)
		}
		for range roomPasswordBurst {
			if finish, err := p.Begin(ctx, from, "one"); err == nil {
				finish(false)
			}
		}
		for range 2 * anyPasswordBurst { // refused before anything is computed
			_, err = p.Begin(ctx, from, "one")
			wantProblem(t, err, "too-many-passwords")
		}
		from = subnetOf("127.0.0.1:1000")
		for range 2 * anyPasswordBurst {
			if _, err := attempt(); err != nil {
				t.Fatalf("from loopback: %v", err)
			}
		}
		from = subnetOf("192.0.2.1:1000")
		time.Sleep(time.Second + time.Millisecond)
		if _, err := attempt(); err != nil {
			t.Errorf("a while later: %v", err)
		}
	})
}

func TestRoomLimit(t *testing.T) {
	rooms := NewRooms()
	create := func(from, identity string) (n int, err error) {
		for ; n < 3*roomBurst; n++ {
			if err = rooms.Take(subnetOf(from), identity); err != nil {
				return n, err
			}
		}
		return n, nil
	}
	for _, caller := range [][2]string{{"192.0.2.1:1", ""}, {"192.0.2.1:1", "ann"}, {"127.0.0.1:1", "bob"}} {
		n, err := create(caller[0], caller[1])
		wantProblem(t, err, "too-many-rooms")
		if n < roomBurst || n > 2*roomBurst {
			t.Errorf("%v created %d rooms, want %d plus the refill", caller, n, roomBurst)
		}
	}
	if _, err := create("127.0.0.1:1", ""); err != nil {
		t.Errorf("loopback: %v", err)
	}
	if _, err := create("192.0.2.9:1", "ann"); err == nil {
		t.Error("an identity escaped its limit from another address")
	}
}

func TestStreamLimits(t *testing.T) {
	streams := NewStreams()
	var open []func()
	listen := func(from, room string) error {
		release, err := streams.Open(subnetOf(from), room)
		if err == nil {
			open = append(open, release)
		}
		return err
	}
	for range maxSubnetStreams {
		if err := listen("192.0.2.1:1", "a"); err != nil {
			t.Fatal(err)
		}
	}
	wantProblem(t, listen("192.0.2.1:2", "b"), "too-many-listeners")
	for range maxRoomStreams - maxSubnetStreams { // loopback has no limit of its own
		if err := listen("127.0.0.1:1", "a"); err != nil {
			t.Fatal(err)
		}
	}
	wantProblem(t, listen("192.0.2.2:1", "a"), "too-many-listeners")
	open[0]()
	open[0]() // counts once
	if err := listen("192.0.2.1:1", "b"); err != nil {
		t.Errorf("after one was closed: %v", err)
	}
	wantProblem(t, listen("192.0.2.1:1", "b"), "too-many-listeners")
	for room := 0; len(open) <= maxStreams; room++ { // one of them is closed
		if err := listen("127.0.0.1:1", strconv.Itoa(room)); err != nil {
			t.Fatalf("stream %d: %v", len(open), err)
		}
	}
	wantProblem(t, listen("192.0.2.3:1", "c"), "too-many-listeners")
	for _, release := range open {
		release()
	}
	if c := streams; c.total != 0 || len(c.bySubnet)+len(c.byRoom) != 0 {
		t.Errorf("%d streams, %d addresses and %d rooms are left", c.total, len(c.bySubnet), len(c.byRoom))
	}
}
