package session_test

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// burstSize returns how many viewers join in the burst, how many watch meanwhile, and the
// interval between joins. With SLUICE_LONG, a thousand join in ten seconds.
func burstSize() (joining, watching int, every time.Duration) {
	return testwait.Size(40, 1000), testwait.Size(4, 50), testwait.Size(0, 10*time.Millisecond)
}

// watcher is a viewer that counts gaps in the sequence numbers that it receives.
type watcher struct {
	*rawViewer
	viewer *egress.Viewer
	source *source
	got    atomic.Int64
	gaps   atomic.Int64
	worst  atomic.Int64 // longest time between two packets
	last   time.Time
	next   uint16
}

func (w *watcher) packet(b []byte) {
	now, seq := time.Now(), uint16(b[2])<<8|uint16(b[3])
	if w.got.Add(1) > 1 {
		if seq != w.next {
			w.gaps.Add(1)
		}
		w.worst.Store(max(w.worst.Load(), int64(now.Sub(w.last))))
	}
	w.next, w.last = seq+1, now
}

func (w *watcher) send() {
	w.source.seq++
	w.viewer.Stream("video").Write(&packet.Packet{
		Seq: 1<<16 + w.source.seq, Timestamp: uint32(w.source.seq) * 3000, Key: true, Marker: true, Payload: []byte("\x10\x00x"), Arrived: time.Now(),
	})
}

// renewConsent sends a consent check, without which the session would end during a long
// burst. It discards the response to an earlier check instead of waiting for this one.
func (w *watcher) renewConsent() {
	select {
	case <-w.responses:
	default:
	}
	if _, err := w.sock.Write(w.build(checkOption{}).Raw); err != nil {
		w.t.Error(err)
	}
}

// joinBurst connects the given number of viewers. It returns the peak numbers of running
// and waiting handshakes, and the duration of the longest.
func joinBurst(t *testing.T, table *session.Table, joining int, every time.Duration) (peak session.HandshakeStats, longest time.Duration) {
	t.Helper()
	handshakeErr, took := make(chan error, joining), make(chan time.Duration, joining)
	sample := func() {
		now := table.Stats().Handshakes
		peak.UnderWay, peak.Waiting = max(peak.UnderWay, now.UnderWay), max(peak.Waiting, now.Waiting)
	}
	begin := time.Now()
	for i := range joining {
		r := openRaw(t, table)
		r.check(checkOption{nominate: true})
		checked := time.Now()
		go func() {
			handshakeErr <- r.handshake(r.cert)
			took <- time.Since(checked)
		}()
		sample()
		time.Sleep(time.Until(begin.Add(time.Duration(i+1) * every))) // paces the joins
	}
	testwait.Eventually(t, "all viewers connect", func() bool { sample(); return len(handshakeErr) == joining })
	for range joining {
		if err := <-handshakeErr; err != nil {
			t.Error(err)
		}
		longest = max(longest, <-took)
	}
	return peak, longest
}

// During a burst of joins, existing viewers lose no packets, every new viewer connects,
// and the running handshakes stay within the limit.
func TestJoinBurst(t *testing.T) { //nolint:paralleltest // the burst needs the whole machine
	checkJoinBurst(t)
}

// checkJoinBurst implements TestJoinBurst, and returns the duration of the longest handshake.
func checkJoinBurst(t *testing.T) time.Duration {
	t.Helper()
	joining, watching, every := burstSize()
	const slots = 16
	table := newTable(t, nil)
	table.SetLimits(slots, time.Hour, 0)
	table.SetHandshakeTimeout(testwait.HangGuard)
	var watchers []*watcher
	for range watching {
		w := &watcher{rawViewer: openRaw(t, table), source: &source{}}
		w.rtp = w.packet
		w.viewer = w.join()
		bindRaw(t, w.viewer, w.source)
		w.report()
		watchers = append(watchers, w)
	}
	over := make(chan struct{})
	var sending sync.WaitGroup
	sent := 0
	sending.Go(func() {
		tick := time.NewTicker(testwait.Size(10*time.Millisecond, 2*time.Millisecond))
		defer tick.Stop()
		consent := time.NewTicker(5 * time.Second) // the interval of RFC 7675
		defer consent.Stop()
		for {
			select {
			case <-over:
				return
			case <-consent.C:
				for _, w := range watchers {
					w.renewConsent()
				}
			case <-tick.C:
				sent++
				for _, w := range watchers {
					w.send()
				}
			}
		}
	})
	testwait.Eventually(t, "the watchers receive media", func() bool { return watchers[watching-1].got.Load() > 0 })

	peak, longest := joinBurst(t, table, joining, every)
	close(over)
	sending.Wait()
	if peak.UnderWay > slots {
		t.Errorf("got %d running handshakes, want at most %d", peak.UnderWay, slots)
	}
	if st := table.Stats(); st.Handshakes.Failed != 0 || st.Drops["too_many_handshakes"] != 0 {
		t.Errorf("got %+v, %v", st.Handshakes, st.Drops)
	}
	var worst time.Duration
	for i, w := range watchers {
		testwait.Eventually(t, "all packets arrive", func() bool { return w.got.Load() >= int64(sent) })
		if n := w.gaps.Load(); n != 0 {
			t.Errorf("watcher %d: %d gaps in %d packets", i, n, sent)
		}
		worst = max(worst, time.Duration(w.worst.Load()))
	}
	t.Logf("%d joined while %d watched on %d processors: peak of %d running and %d waiting; longest gap between packets: %v",
		joining, watching, runtime.GOMAXPROCS(0), peak.UnderWay, peak.Waiting, worst)
	return longest
}
