package datachannel

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/test/testledger"
)

// numbered returns the messages from first to last, which consist of their numbers.
func numbered(first, last int) (list []json.RawMessage) {
	for n := first; n <= last; n++ {
		list = append(list, []byte(strconv.Itoa(n)))
	}
	return list
}

func wantTake(t *testing.T, r *reader, want string) {
	t.Helper()
	batch, _ := r.take()
	words := make([]string, len(batch))
	for i, text := range batch {
		words[i] = string(text)
		if strings.Contains(words[i], `"messages.missed"`) {
			words[i] = "missed"
		}
	}
	if got := strings.Join(words, " "); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestReadersStartWithTheHistory(t *testing.T) {
	f := newFeed("demo", nil)
	early := &reader{feed: f, history: 2}
	wantTake(t, early, "")
	f.add(events.MessageBatch{Fresh: true, Messages: numbered(1, 2)})
	wantTake(t, early, "1 2")
	f.add(events.MessageBatch{Messages: numbered(3, 5)})
	wantTake(t, early, "3 4 5")
	wantTake(t, &reader{feed: f, history: 2}, "4 5")
	wantTake(t, &reader{feed: f}, "")

	f.add(events.MessageBatch{Missed: true, Messages: numbered(9, 9), Ended: true})
	wantTake(t, early, "missed 9")
	wantTake(t, &reader{feed: f, history: 2}, "9")
	if _, more := early.take(); more != nil {
		t.Error("the reader waits after the end")
	}
}

func TestSlowReaderSkipsToTheHistory(t *testing.T) {
	f := newFeed("demo", nil)
	f.add(events.MessageBatch{Fresh: true})
	slow := &reader{feed: f, history: 2}
	wantTake(t, slow, "")
	f.add(events.MessageBatch{Messages: numbered(1, 5000)})
	wantTake(t, slow, "missed 4999 5000")
	for range 100 {
		f.add(events.MessageBatch{Messages: []json.RawMessage{make([]byte, 20<<10)}})
	}
	if f.bytes > maxBytes {
		t.Errorf("the feed holds %d bytes, want at most %d", f.bytes, maxBytes)
	}
	if batch, _ := (&reader{feed: f, history: 50}).take(); len(batch) != 4 {
		t.Errorf("got %d messages, want the 4 that reach %d bytes", len(batch), maxBatchBytes)
	}
}

func TestFeedGivesWayWhenMemoryIsShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger := testledger.Start(t, testledger.Small)
		f := newFeed("demo", ledger.Open(memory.Owner{Room: "demo"}, memory.Events))
		for range 100 {
			f.add(events.MessageBatch{Messages: []json.RawMessage{make([]byte, 16<<10)}})
		}
		if got := f.account.Size(); got != maxBytes {
			t.Errorf("got a charge of %d bytes for a full feed, want %d", got, maxBytes)
		}
		testledger.Fill(t, ledger, "demo")
		synctest.Wait()
		if got := f.account.Size(); got != maxBatchBytes {
			t.Errorf("got %d bytes while memory is short, want %d", got, maxBatchBytes)
		}
	})
}
