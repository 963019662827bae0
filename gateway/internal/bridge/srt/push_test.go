package srt

import (
	"context"
	"io"
	"net/url"
	"strings"
	"testing"
	"time"

	gosrt "github.com/datarhei/gosrt"
	"github.com/datarhei/gosrt/packet"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/ts"
	"github.com/sluicemedia/sluice/gateway/test/frametest"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestOptions(t *testing.T) {
	for query, want := range map[string]options{
		"": {latency: defaultLatency},
		"streamid=#!::r=a,s=b+c&latency=500&pbkeylen=32":                     {"#!::r=a,s=b+c", "", 500 * time.Millisecond, 32},
		"streamid=%23a&latency=2000000&mode=caller&passphrase=" + passphrase: {"#a", passphrase, 2 * time.Second, 0},
	} {
		if got, err := parseOptions(remote(query, "")); err != nil || got != want {
			t.Errorf("%q: got %v, %v, want %v", query, got, err, want)
		}
	}
	for _, query := range []string{"mode=marker", "latency=marker", "latency=9000", "latency=9000000", "passphrase=marker", "streamid=" + strings.Repeat("marker", 86)} {
		if _, err := parseOptions(remote(query, "")); err == nil || strings.Contains(err.Error(), "marker") {
			t.Errorf("%q: got %v, want an error without the value", query, err)
		}
	}
}

func FuzzOptions(f *testing.F) {
	f.Add("latency=200&streamid=", "!::r=a")
	f.Fuzz(func(t *testing.T, query, fragment string) {
		o, err := parseOptions(bridge.Remote{URL: &url.URL{RawQuery: query, Fragment: fragment}})
		if err == nil && (o.latency > maxLatency || len(o.streamID) > maxStreamID) {
			t.Errorf("got %v", o)
		}
	})
}

func TestPushFailures(t *testing.T) {
	_, err := Push(t.Context(), resolver{}, remote("", ""), nil, frametest.H264)
	wantError(t, err, bridge.ErrAddress)
	_, err = Push(t.Context(), resolver{}, remote("", ""), &bridge.Format{Codec: bridge.MP3}, nil)
	wantError(t, err, ts.ErrCodec)
	simulate(t, 1, Config{}, func(s *simulation) {
		_, err := s.dial(plain)
		wantError(s, err, context.DeadlineExceeded)
	})
}

// MediaMTX and other servers use the listener of gosrt.
func TestPushToGosrt(t *testing.T) {
	config := gosrt.DefaultConfig()
	config.PeerIdleTimeout = testwait.HangGuard
	l := must(gosrt.Listen("srt", testenv.FreeAddress(t), config))
	defer l.Close()
	conns := make(chan gosrt.Conn, 1)
	go func() {
		for r, err := l.Accept2(); err == nil; r, err = l.Accept2() {
			if r.StreamId() != "right" || r.SetPassphrase(passphrase) != nil {
				r.Reject(packet.REJX_UNAUTHORIZED)
			} else {
				conns <- must(r.Accept())
			}
		}
	}()
	d := resolver{address: l.Addr().String()}
	_, err := Push(t.Context(), d, remote("streamid=wrong", passphrase), frametest.AAC, frametest.H264)
	wantError(t, err, bridge.ErrUnauthorized)
	w := must(Push(t.Context(), d, remote("streamid=right&passphrase=overridden", passphrase), frametest.AAC, frametest.H264))
	defer w.Close()
	conn := <-conns
	for _, f := range frametest.Clip(3) {
		wantError(t, w.Write(f), nil)
	}
	b := make([]byte, len(mux(frametest.Clip(3))))
	n := must(conn.Read(b))
	if n != 1316 {
		t.Errorf("got a payload of %d bytes, want 1316", n)
	}
	must(io.ReadFull(conn, b[n:]))
	frametest.Want(t, must(demux(b)), frametest.Clip(3))
}
