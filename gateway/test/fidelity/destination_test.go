package fidelity

import (
	"bytes"
	"log/slog"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtmp"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

const platformAddress, destinationPath = "127.0.0.1:1940", roomPath + "/destinations/out"

// platform is the RTMP server of the destination.
type platform struct {
	mu          sync.Mutex // guards the fields below
	causes      []string   // that the destination has shown
	connections int
	samples     []sample
}

func (w *world) startPlatform() {
	l, err := sim.ClientEnv(w.t).ListenTCP(platformAddress)
	w.must(err)
	w.t.Cleanup(func() { _ = l.Close() })
	w.running.Go(func() { rtmp.Serve(w.t.Context(), l, w.platform.receive, slog.New(slog.DiscardHandler)) })
}

func (p *platform) receive(e bridge.Encoder) {
	r, err := e.Accept()
	if err != nil {
		return
	}
	defer r.Close()
	p.mu.Lock()
	p.connections++
	connection := p.connections
	p.mu.Unlock()
	for f, err := r.Read(); err == nil; f, err = r.Read() {
		p.mu.Lock()
		p.samples = append(p.samples, sample{file: connection, at: f.PTS, data: bytes.Clone(f.Data)})
		p.mu.Unlock()
	}
}

func (w *world) collectCauses(end time.Time) {
	for time.Until(end) > time.Second {
		time.Sleep(time.Second)
		w.noteCause()
	}
}

func (w *world) noteCause() {
	var status struct{ Cause string }
	w.last.Get(w.t, destinationPath, &status)
	w.platform.mu.Lock()
	defer w.platform.mu.Unlock()
	w.platform.causes = append(w.platform.causes, status.Cause)
}

func (w *world) destination() output {
	p := &w.platform
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.connections > 1 && w.incident != move {
		w.t.Errorf("destination: got %d connections, want one", p.connections)
	}
	return output{name: destination, samples: p.samples}
}
