package links

import (
	"container/heap"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
)

// server is Sluice or the plain forwarder. It sends through world.sendRTP and world.sendReport.
type server interface {
	// advance lets the server's time reach world.now.
	advance()
	publish(packets ...*rtp.Packet)
	join()
	feedback(packets []rtcp.Packet)
}

// world connects an encoder, a server, a link and a player. It runs their events in order, on one goroutine.
type world struct {
	*testing.T
	scenario
	link    *link
	server  server
	player  *player
	now     time.Duration // since the stream began
	events  eventQueue
	serial  int
	bytes   int  // sent to the viewer
	verbose bool // see the flag -events
}

func (s scenario) play(t *testing.T, newServer func(*world) server) result {
	t.Helper()
	w := &world{T: t, scenario: s, link: newLink(s)}
	w.server, w.player = newServer(w), newPlayer(w)
	e := &encoder{stream: s.stream, random: rand.New(rand.NewPCG(s.seed, 0xf2a3e))}
	w.repeat(0, frameTime, func(n int) { w.server.publish(e.videoFrame(n)...) })
	w.repeat(0, audioTime, func(n int) { w.server.publish(audioFrame(n)) })
	w.at(s.join, w.server.join)
	w.repeat(s.join, playerTick, w.player.tick)
	for step := time.Duration(0); step < s.join+s.watch; step += ms {
		w.now = step
		w.server.advance()
		for len(w.events) > 0 && w.events[0].at < step+ms {
			next := heap.Pop(&w.events).(event)
			w.now = next.at
			next.run()
		}
	}
	return w.player.result()
}

func (w *world) at(at time.Duration, run func()) {
	w.serial++
	heap.Push(&w.events, event{at, w.serial, run})
}

func (w *world) repeat(from, interval time.Duration, run func(n int)) {
	n := 0
	var next func()
	next = func() {
		run(n)
		n++
		w.at(from+time.Duration(n)*interval, next)
	}
	w.at(from, next)
}

func (w *world) logEvent(format string, args ...any) {
	if w.verbose {
		w.Logf("%7.3f "+format, append([]any{(w.now - w.join).Seconds()}, args...)...)
	}
}

// sendRTP sends a decrypted packet to the viewer.
func (w *world) sendRTP(raw []byte) {
	const ipUDPAndTag = 44
	p := new(rtp.Packet)
	must(0, p.Unmarshal(raw))
	var media *label
	if p.SSRC != fecSSRC && len(p.Payload) > 0 {
		media = new(labelOf(p.Payload))
	}
	w.bytes += len(raw) + ipUDPAndTag
	arrival, fault := w.link.down(w.now, len(raw)+ipUDPAndTag, media)
	if fault != "" {
		w.logEvent("%s: SSRC %d, %v", fault, p.SSRC, media)
		return
	}
	w.at(arrival, func() { w.player.receive(p, raw) })
}

func (w *world) sendReport(report *rtcp.SenderReport) {
	if arrival, fault := w.link.down(w.now, 100, nil); fault == "" {
		w.at(arrival, func() { w.player.lastReport, w.player.lastReportAt = report, w.now })
	}
}

func (w *world) sendFeedback(packets ...rtcp.Packet) {
	if arrival, ok := w.link.up(w.now); ok {
		w.at(arrival, func() { w.server.feedback(packets) })
	}
}

type event struct {
	at     time.Duration
	serial int // keeps the order of events at the same time
	run    func()
}

type eventQueue []event

func (q eventQueue) Len() int      { return len(q) }
func (q eventQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q eventQueue) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].serial < q[j].serial
}
func (q *eventQueue) Push(e any) { *q = append(*q, e.(event)) }

func (q *eventQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
