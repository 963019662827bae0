package memory

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// smallClient returns an owner that has nothing in common with any other.
func smallClient(i int) Owner {
	name := fmt.Sprint("client-", i)
	return owner(1000+i, name, name, name)
}

// history opens an account that obeys its allowance, and has no work to end.
func history(l *Ledger, o Owner, size int64) *Account {
	a := l.Open(o, Events)
	a.OnShrink(func() { a.Set(min(a.Size(), a.Allowance())) })
	a.Set(size)
	return a
}

// The publisher is the largest caller in each case.
var publisherSizes = map[string]int64{"small publisher": mib / 2, "large publisher": 20 * mib, "publisher that fills the node": 90 * mib}

func TestSmallCachesShrinkBeforeASessionEnds(t *testing.T) {
	for name, size := range publisherSizes {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := startLedger(t, nil)
				publisher := hold(l, owner(1, "key", "", "quiet"), Sessions, size)
				for i := range 600 {
					history(l, smallClient(i), mib/4)
					synctest.Wait()
				}
				settle()
				if u := l.Usage(0); publisher.Ended() || u.Ratio > 1 {
					t.Errorf("got ended=%t at %.2f of the limit, want the publisher kept within the limit", publisher.Ended(), u.Ratio)
				}
			})
		})
	}
}

func TestSmallCachesLeaveRoomForNewWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, publisher := startLedger(t, nil), owner(1, "key", "", "quiet")
		keyframes := cache(hold(l, publisher, Sessions, 1), mib/2)
		for i := range 380 {
			history(l, smallClient(i), mib/4)
		}
		settle()
		if isRefused(l, publisher) || isRefused(l, smallClient(1000)) || keyframes.Allowance() != unlimited {
			t.Errorf("got a refusal, or an allowance of %d for the publisher, want only the histories to shrink", keyframes.Allowance())
		}
		if got := l.Usage(0).Heap; got < 70*mib {
			t.Errorf("got %d MiB in use, want no more dropped than necessary", got/mib)
		}
	})
}

func TestSmallCachesShrinkBeforeHTTP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLedger(t, nil)
		for i := range 300 {
			history(l, smallClient(i), mib/4)
		}
		requests := l.Open(Owner{}, HTTP)
		requests.Set(15 * mib)
		settle()
		if u := l.Usage(0); requests.Allowance() != unlimited || u.Ratio > 0.8 {
			t.Errorf("got an allowance of %d for HTTP at %.2f of the limit, want the histories to shrink instead", requests.Allowance(), u.Ratio)
		}
	})
}

func TestSmallQueuesAreDroppedBeforeASessionEnds(t *testing.T) {
	for name, size := range publisherSizes {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := startLedger(t, nil)
				hold(l, owner(1, "key", "", "quiet"), Sessions, size)
				var queues []*Account
				for i := range int((105*mib - size) / (mib / 4)) {
					queue := hold(l, smallClient(i), Sessions, 1).Part(Queues)
					queue.Set(mib / 4)
					queues = append(queues, queue)
				}
				settle()
				for _, queue := range queues { // the next packet arrives
					if queue.MustDrop(mib/4, time.Second) {
						queue.Set(0)
					}
				}
				time.Sleep(2 * tickInterval)
				if u := l.Usage(0); u.Ended != 0 || u.Ratio > 1 {
					t.Errorf("got %d sessions ended at %.2f of the limit, want none, within the limit", u.Ended, u.Ratio)
				}
			})
		})
	}
}

func TestSmallClientsAnswerForWhatCannotShrink(t *testing.T) {
	for name, c := range map[string]struct {
		publisher int64
		use       Use
	}{
		"incomplete frames": {mib / 2, Frames},
		"unread events":     {60 * mib, Events},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := startLedger(t, nil)
				publisher := hold(l, owner(1, "key", "", "quiet"), Sessions, c.publisher)
				for i := range 600 {
					hold(l, smallClient(i), c.use, mib/4)
				}
				settle()
				if u := l.Usage(0); publisher.Ended() || u.Ratio > 1 || u.Ratio < 0.95 {
					t.Errorf("got ended=%t at %.2f of the limit, want the publisher kept, and 0.95 to 1", publisher.Ended(), u.Ratio)
				}
			})
		})
	}
}

func TestCachesShrinkBeforeMeasurementEndsASession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ledger atomic.Pointer[Ledger]
		l := startLedger(t, func() Pressure {
			if ledger.Load().load() > 50*mib {
				return Critical
			}
			return Normal
		})
		ledger.Store(l)
		publisher := hold(l, owner(1, "key", "", "quiet"), Sessions, 30*mib)
		for i := range 100 {
			history(l, smallClient(i), mib/4)
		}
		time.Sleep(5 * tickInterval)
		if got := l.Usage(0).Heap; publisher.Ended() || got > 50*mib {
			t.Errorf("got ended=%t with %d MiB in use, want the publisher kept, and at most 50", publisher.Ended(), got/mib)
		}
	})
}
