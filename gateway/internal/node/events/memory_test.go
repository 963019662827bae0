package events_test

import (
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/test/testledger"
)

const ledgerLimit = 40 << 20

var (
	greedy    = fairshare.Holder{Credential: "greedy"}
	honest    = fairshare.Holder{Credential: "honest"}
	largeBody = json.RawMessage(`"` + strings.Repeat("x", 16_000) + `"`)
)

// chargedHub returns a hub whose rooms all count as created.
func chargedHub(t *testing.T) (*events.Hub, *memory.Ledger) {
	t.Helper()
	ledger := testledger.Start(t, 2*ledgerLimit)
	return events.NewHub(events.Config{Memory: ledger, Keep: func(string) bool { return true }}), ledger
}

// sendLarge sends count messages of 16 kB, and lets the ledger react.
func sendLarge(t *testing.T, h *events.Hub, room string, count int, d events.Draft) {
	t.Helper()
	d.Kind, d.Body = "large", largeBody
	for range count {
		if _, err := h.Send(room, d); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(100 * time.Millisecond)
}

// stalledClient is a response whose client reads nothing after the stream's first line.
type stalledClient struct {
	*httptest.ResponseRecorder
	conn net.Conn
}

func (c stalledClient) SetWriteDeadline(at time.Time) error { return c.conn.SetWriteDeadline(at) }

func (c stalledClient) Write(b []byte) (int, error) {
	if !c.Flushed {
		return len(b), nil
	}
	return c.conn.Write(b)
}

func serveStalled(t *testing.T, l *events.Listener) {
	t.Helper()
	conn, peer := net.Pipe()
	t.Cleanup(func() { peer.Close() })
	go events.ServeSSE(stalledClient{httptest.NewRecorder(), conn}, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil), l, nil)
	synctest.Wait()
}

func wantCharged(t *testing.T, ledger *memory.Ledger, least, most int64) {
	t.Helper()
	synctest.Wait()
	if got := ledger.Usage(0).Bytes["events"]; got < least || got > most {
		t.Errorf("got a charge of %d bytes, want %d to %d", got, least, most)
	}
}

func TestHistoryStaysWhenMediaFillsTheLedger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, ledger := chargedHub(t)
		ledger.Open(memory.Owner{Holder: honest, Room: "show"}, memory.Packets).Set(ledgerLimit)
		sendLarge(t, h, "show", 15, events.Draft{Holder: honest})
		if state, _ := h.State("show"); len(state.Messages) != 15 {
			t.Errorf("got %d messages, want all 15", len(state.Messages))
		}
	})
}

func TestUnreadInboxIsCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, ledger := chargedHub(t)
		options := joinOptions("eve", "")
		options.Holder = greedy
		eve := listenWith(t, h, options)
		joinAs(t, h, "ann")
		sendLarge(t, h, "demo", 10, events.Draft{From: "ann", To: "eve"})
		wantCharged(t, ledger, 160_000, 180_000)
		serveStalled(t, eve) // takes these, and leaves space for more
		sendLarge(t, h, "demo", 10, events.Draft{From: "ann", To: "eve"})
		wantCharged(t, ledger, 320_000, 340_000)

		ledger.Open(memory.Owner{Holder: greedy, Room: "demo"}, memory.Sessions).Set(ledgerLimit)
		wantCharged(t, ledger, 1, 20_000)
		if h.HasParticipant("demo", "eve", "") || !h.HasParticipant("demo", "ann", "") {
			t.Errorf("got %v on a full node, want only the participant that reads", h.Participants("demo"))
		}
	})
}

func TestBacklogComesInSmallBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, _ := chargedHub(t)
		sendLarge(t, h, "demo", 10, events.Draft{})
		l := listen(t, h, "0")
		first, err := l.Take()
		if rest, _ := takeAll(t, l); err != nil || first.Bytes() > 32<<10 || len(rest) != 8 {
			t.Errorf("got %d bytes (%v) and then %d events, want at most 32 KiB and then 8", first.Bytes(), err, len(rest))
		}
	})
}
