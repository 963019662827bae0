package cluster_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/stun/v4"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/whep"
)

// closeNotifyDelay is how long Chromium takes to fail after close_notify alone.
const closeNotifyDelay = 15 * time.Second

// playPlainly starts a viewer that reads no events, and reconnects when a browser's connection would fail.
func playPlainly(t *testing.T, url string, codec gatewaytest.Codec) *viewer {
	t.Helper()
	return startViewer(t, codec, func(ctx context.Context, v *viewer) (err error) {
		for err == nil {
			err = errors.Join(v.playSession(ctx, url), ctx.Err())
		}
		return err
	})
}

// playSession plays until a browser's connection would fail, or ctx is done.
func (v *viewer) playSession(ctx context.Context, url string) error {
	socket, err := sim.ClientEnv(v.t).ListenUDP("udp4", netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		return err
	}
	watcher := &refusalWatcher{PacketConn: socket, refused: make(chan struct{})}
	mux, settings := ice.NewUDPMuxDefault(ice.UDPMuxParams{UDPConn: watcher}), sim.Settings(v.t)
	defer mux.Close()
	settings.SetICEUDPMux(mux)
	pc, err := webrtc.NewAPI(webrtc.WithSettingEngine(settings)).NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		return err
	}
	defer pc.Close()
	if err := receiveVideo(pc); err != nil {
		return err
	}
	timedOut := make(chan struct{})
	pc.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		for p, _, err := track.ReadRTP(); err == nil; p, _, err = track.ReadRTP() {
			v.read(track, p)
		}
		time.AfterFunc(closeNotifyDelay, func() { close(timedOut) })
	})
	if _, err := (&whep.Client{URL: url, HTTP: sim.Client(v.t)}).Play(ctx, pc); err != nil {
		return err
	}
	v.recordStep(whep.Step{What: whep.Up})
	select {
	case <-watcher.refused:
	case <-timedOut:
	case <-ctx.Done():
	}
	return nil
}

// refusalWatcher closes refused when a connectivity check gets an error, which pion ignores.
type refusalWatcher struct {
	net.PacketConn
	refused chan struct{}
	once    sync.Once
}

func (w *refusalWatcher) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := w.PacketConn.ReadFrom(b)
	if m := (stun.Message{Raw: b[:n]}); stun.IsMessage(m.Raw) && m.Decode() == nil && m.Type == stun.BindingError {
		w.once.Do(func() { close(w.refused) })
	}
	return n, from, err
}
