//go:build e2e

package events_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

func TestHistoriesOfTheLargestCallerGiveWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, ledger := chargedHub(t)
		sendLarge(t, h, "show", 15, events.Draft{Holder: honest})
		const rooms = 100
		for i := range rooms {
			sendLarge(t, h, fmt.Sprint("acme-", i), 14, events.Draft{Holder: greedy})
		}
		wantCharged(t, ledger, ledgerLimit/4, ledgerLimit*4/5)
		show, _ := h.State("show")
		first, _ := h.State("acme-0")
		if len(show.Messages) != 15 || len(first.Messages) > 7 {
			t.Errorf("got %d messages of the honest caller and %d of the greedy one, want all 15 and at most half", len(show.Messages), len(first.Messages))
		}
		h.MoveOut("show")
		for i := range rooms {
			h.End(fmt.Sprint("acme-", i))
		}
		wantCharged(t, ledger, 0, 0)
	})
}

func TestUnreadSnapshotsAreCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, ledger := chargedHub(t)
		sendLarge(t, h, "demo", 20, events.Draft{Holder: honest})
		const each = 200
		for range each { // these share one snapshot
			serveStalled(t, listenWith(t, h, events.ListenOptions{Holder: honest}))
		}
		wantCharged(t, ledger, 900<<10, 1100<<10)
		for range each { // these have missed events, so each has its own
			serveStalled(t, listenWith(t, h, events.ListenOptions{Holder: greedy, LastID: "1"}))
		}
		wantCharged(t, ledger, ledgerLimit*3/4, ledgerLimit*4/5)

		ledger.Open(memory.Owner{Holder: greedy, Room: "demo"}, memory.Sessions).Set(ledgerLimit)
		time.Sleep(time.Second)
		if got := h.Stats().Listeners; got != each {
			t.Errorf("got %d listeners on a full node, want the %d honest ones", got, each)
		}
		h.End("demo")
		time.Sleep(time.Minute) // the writes time out
		wantCharged(t, ledger, 0, 0)
	})
}

func TestHistoriesOfManyClientsEndNoPublisher(t *testing.T) {
	for _, size := range []int64{500 << 10, ledgerLimit * 3 / 4} {
		synctest.Test(t, func(t *testing.T) {
			h, ledger := chargedHub(t)
			publisher := ledger.Open(memory.Owner{Holder: honest, Room: "quiet"}, memory.Sessions)
			publisher.OnEnd(publisher.Close)
			publisher.Set(size)
			for range 9 {
				for i := range 200 {
					name := fmt.Sprint("chat-", i)
					sendLarge(t, h, name, 1, events.Draft{Holder: fairshare.Holder{Credential: name}})
				}
			}
			if ratio := ledger.Usage(0).Ratio; publisher.Ended() || ratio > 1 {
				t.Errorf("a publisher of %d bytes: got ended=%t at %.2f of the limit, want it kept within the limit", size, publisher.Ended(), ratio)
			}
		})
	}
}
