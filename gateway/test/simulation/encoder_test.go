package simulation

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"net/url"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtmp"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// startEncoder publishes by RTMP to any ready node, and reconnects after a second.
func (w *world) startEncoder(name, room, token string) *client {
	c, ctx, _ := w.newClient()
	allow, _ := dial.ParseAllow([]string{"127.0.0.1"})
	dialer, random := dial.New(dial.Config{Allow: allow, Env: sim.ClientEnv(w.T)}), rand.New(rand.NewPCG(w.random.Uint64(), 0))
	c.running.Go(func() {
		for ; ctx.Err() == nil; _ = retry.Sleep(ctx, time.Second) {
			if ready := w.machines.except(func(m *machine) bool { return !m.balanced.Load() }); len(ready) > 0 {
				m := ready[random.IntN(len(ready))]
				w.note("  %s: connects to %s by RTMP", name, m.name)
				to := bridge.Remote{URL: &url.URL{Scheme: "rtmp", Host: m.cfg.RTMP, Path: "/" + room}, Secret: token}
				w.note("  %s: disconnected (%v)", name, encode(ctx, dialer, to))
			}
		}
	})
	return c
}

func encode(ctx context.Context, d bridge.Dialer, to bridge.Remote) error {
	format := &bridge.Format{Video: true, Codec: frames.H264, ParameterSets: [][]byte{{0x67, 0x42, 0xe0, 0x1f, 0xda, 0x0a, 0x36, 0x40}, {0x68, 0xce, 0x3c, 0x80}}}
	out, err := rtmp.Push(ctx, d, to, nil, format)
	if err != nil {
		return err
	}
	defer out.Close()
	for n := 0; err == nil; n++ {
		at, key, slice := time.Duration(n)*frameInterval, n%keyframeInterval == 0, stamp([]byte{0x41, 0x9a})
		if key {
			slice[0], slice[1] = 0x65, 0x88
		}
		data := append(binary.BigEndian.AppendUint32(nil, uint32(len(slice))), slice...)
		if err = out.Write(bridge.Frame{Format: format, PTS: at, DTS: at, Key: key, Data: data}); err == nil {
			err = retry.Sleep(ctx, frameInterval)
		}
	}
	return err
}
