package frameio

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/test/testledger"
)

func TestReaderThatIsBehindGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger := testledger.Start(t, 1<<30)
		s := startedSender(t)
		s.queue.account = ledger.OpenRoom("demo", memory.Queues)
		s.queue.account.OnShrink(s.queue.shrink)
		large := append(slices.Clip(vp8Delta), make([]byte, 100<<10)...)
		for range 10 {
			s.enqueue(s.packets(large, false, true)...)
			time.Sleep(100 * time.Millisecond)
		}
		if got := s.queue.account.Size(); got < 1000<<10 {
			t.Errorf("got %d bytes charged for ten frames of 100 KiB", got)
		}
		testledger.MakeShort(t, ledger, "demo")
		time.Sleep(time.Second)
		if got := s.queue.account.Size(); got > 100<<10 {
			t.Errorf("got %d bytes charged when memory is short, want an empty queue", got)
		}
		got := append(s.send(vp8Key), s.send(large)...)
		got = append(got, s.send(vp8Delta)...)
		if len(got) < 2 || !got[0].Gap || got[1].Gap {
			t.Errorf("got %d frames, want a gap and then no more while the reader keeps up", len(got))
		}
	})
}

func TestSourceChargesUnreadPackets(t *testing.T) {
	ledger := testledger.Start(t, 1<<30)
	s := NewSource(vp8Codec, ledger.OpenRoom("demo", memory.Queues), nil)
	if err := s.WriteFrame(0, make([]byte, 1<<20)); err != nil || ledger.Usage(0).Heap < 1<<20 {
		t.Errorf("got %v and %d bytes charged for an unread frame of 1 MiB", err, ledger.Usage(0).Heap)
	}
	s.Close()
	if ledger.Usage(0).Heap != 0 {
		t.Errorf("got %d bytes charged after Close, want 0", ledger.Usage(0).Heap)
	}
}
