package srt

import (
	"context"
	"fmt"
	"net"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/ts"
	"github.com/sluicemedia/sluice/internal/base/udp"
)

// Push connects to an SRT listener, to send H264 and AAC or Opus. Either format may be nil, and
// ctx bounds only the setup.
//
// The URL's query may have streamid, latency, pbkeylen and passphrase, which to.Secret overrides. A latency
// is in milliseconds, or in microseconds if it is above 8000.
func Push(ctx context.Context, d bridge.Dialer, to bridge.Remote, audio, video *bridge.Format) (bridge.Writer, error) {
	o, err := parseOptions(to)
	if err != nil {
		return nil, err
	}
	m, err := ts.NewMuxer(audio, video)
	if err != nil {
		return nil, err
	}
	address, err := d.Resolve(ctx, to.URL.Host)
	if err != nil {
		return nil, fmt.Errorf("resolve the SRT server: %w", err)
	}
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(address))
	if err != nil {
		return nil, fmt.Errorf("open an SRT socket: %w", err)
	}
	_ = udp.SetBuffers(conn, socketBuffer) // a smaller buffer only makes writes wait
	s, err := call(ctx, conn, o)
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("SRT handshake: %w", err)
	}
	return &writer{m, s}, nil
}

type writer struct {
	muxer *ts.Muxer
	to    *sender
}

func (w *writer) Write(f bridge.Frame) error {
	b, err := w.muxer.Mux(f)
	if err != nil {
		return fmt.Errorf("write MPEG-TS: %w", err)
	}
	return w.to.write(b)
}

func (w *writer) Close() error {
	w.to.close()
	return nil
}
