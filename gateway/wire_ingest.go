package gateway

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/admit"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/ingest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtmp"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/srt"
	"github.com/sluicemedia/sluice/gateway/internal/node/ports"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/pending"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// openIngest creates the publisher of other protocols. A node without their listeners needs it
// too, for the streams that other nodes forward.
func openIngest(g *Gateway) (feature, error) {
	bitrate, err := g.cfg.audioBitrate()
	if err != nil {
		return feature{}, err
	}
	g.ingest = ingest.New(ingest.Config{
		AwaitRecorders: g.record.AwaitRecorders, MarkAudioLoss: g.record.Archive.MarkAudioLoss, MarkDroppedTrack: g.record.Archive.MarkDroppedTrack,

		Stages: g.stages(), RPC: g.rpc, Rooms: g.sfu, Sessions: g.media.Sessions, FFmpeg: g.ffmpeg, Transcoder: g.transcoder,
		Memory: g.memory, AudioBitrate: bitrate, OriginalAudio: g.cfg.IngestAudio != "opus", RepairBFrames: g.cfg.RepairBFrames, Log: g.log,
	})
	g.drainer.SetEncoders(g.ingest)
	return feature{close: g.ingest.Close, collect: g.ingest.Collect, warnings: g.ingest.Warnings}, nil
}

// openRTMP opens the port for RTMP and RTMPS.
func openRTMP(g *Gateway) (feature, error) {
	address := withDefaultHost(g.cfg.rtmpAddress(), g.http.Addr())
	if address == "" {
		return feature{}, nil
	}
	plain, err := g.http.Ports.Listen(ports.RTMP, address)
	if err != nil && g.cfg.RTMP == autoRTMP {
		g.log.Info("no RTMP: its port is not free; choose another with --rtmp", "addr", address)
		return feature{}, nil // a node that started before RTMP existed must still start
	} else if err != nil {
		return feature{}, settingError("rtmp", err)
	}
	listeners, scheme := []net.Listener{plain}, "rtmp"
	if g.cfg.hasTLS() {
		secure, err := g.http.Ports.Listen(ports.RTMPS, plain.Addr().String())
		if err != nil {
			_ = plain.Close()
			return feature{}, settingError("rtmp", err)
		}
		listeners, scheme = append(listeners, secure), "rtmps"
	}
	g.rtmpURL = g.streamURL(scheme, plain.Addr())
	if g.cfg.RTMP == autoRTMP { // --url may name a proxy, which does not lead to this port
		g.rtmpURL = "rtmp://" + plain.Addr().String()
	}
	return feature{
		run: func(ctx context.Context) {
			for _, l := range listeners {
				g.workers.Go(func() { rtmp.Serve(ctx, l, func(e bridge.Encoder) { g.serveEncoder(ctx, e) }, g.log) })
			}
		},
		close: func() {
			for _, l := range listeners {
				_ = l.Close()
			}
		},
	}, nil
}

// openSRT opens the port for SRT.
func openSRT(g *Gateway) (feature, error) {
	passphrase, err := g.cfg.srtPassphrase()
	if err != nil || !isSet(g.cfg.SRT) {
		return feature{}, err
	}
	if strings.ContainsAny(passphrase, "+&%") {
		g.log.Warn("ffmpeg and OBS change +, & and % in a URL, so they will send a wrong SRT passphrase; use hexadecimal digits")
	}
	if r, _ := srt.ParseStreamID(g.cfg.SRTDefaultStreamID); r.Key != "" && passphrase == "" {
		g.log.Warn("anyone who reaches the SRT port can publish with the key in --srt-default-stream-id; set --srt-passphrase-file", "room", r.Room)
	}
	l, err := srt.Listen(srt.Config{
		Address: withDefaultHost(g.cfg.SRT, g.http.Addr()), Latency: g.cfg.SRTLatency, Passphrase: passphrase, Pending: &g.pending, Log: g.log,
		DefaultStreamID: g.cfg.SRTDefaultStreamID, Env: g.cfg.Env,
		WrongPassphrase: func(from netip.Addr) bool {
			status, _ := g.api.Refuse(bridge.SRT, session.RolePublisher, "", from, problem.Newf("unauthorized", "The passphrase is wrong."))
			return status == http.StatusTooManyRequests
		},
	})
	if err != nil {
		return feature{}, settingError("srt", err)
	}
	g.srtURL = g.streamURL("srt", l.Addr())
	return feature{
		run:   func(ctx context.Context) { l.Serve(func(e bridge.Encoder) { g.serveEncoder(ctx, e) }) },
		close: func() { _ = l.Close() },
	}, nil
}

// serveEncoder stops asking for an encoder's admission if its connection is dropped meanwhile.
func (g *Gateway) serveEncoder(ctx context.Context, e bridge.Encoder) {
	ctx, cancel := pending.Of(e).Context(ctx)
	defer cancel()
	g.ingest.Serve(ctx, e)
}

// stages returns the checks for the clients of other protocols.
func (g *Gateway) stages() *admit.Stages {
	return &admit.Stages{
		Node: g.node, Placer: g.placer, Gate: g.gate(), Analytics: g.collector, ProblemOf: api.ProblemOf,
		Refuse: func(protocol string, role session.Role, room string, from netip.Addr, err error) (int, string) {
			return g.api.Refuse(protocol, role, room, from, err) // g.api is created after the features
		},
	}
}

// streamURL returns the base URL of a listener, with the host of the service's URL.
func (g *Gateway) streamURL(scheme string, listener net.Addr) string {
	host, port, _ := net.SplitHostPort(listener.String())
	if public, err := url.Parse(g.url); err == nil {
		host = public.Hostname()
	}
	return scheme + "://" + net.JoinHostPort(host, port)
}
