//go:build e2e && linux && !race

package greedy_test

import (
	"context"
	"math"
	"net"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtmp"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/srt"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

var (
	opusFormat = &bridge.Format{Codec: frames.Opus, Rate: 48000, Channels: 2}
	h264Format = &bridge.Format{Video: true, Codec: frames.H264}
)

// publisherWay completes a way whose sessions publish. connect opens session i.
func publisherWay(w way, unfinished driver, connect func(ctx context.Context, c *caller, i int) (stream, error)) way {
	publish := func(c *caller) {
		c.open(c.size.sessions, func(ctx context.Context, i int) error {
			s, err := connect(ctx, c, i)
			if err == nil {
				c.feed(s)
			}
			return err
		})
	}
	w.carriesMedia, w.credentials = true, []credential{guest, streamKey, tenant}
	w.drivers = map[stage]driver{handshake: unfinished, admitted: publish, live: publish, stalled: publish, notReading: publish}
	return w
}

func whipWay() way {
	w := way{name: "WHIP", setting: "media", network: "udp"}
	return publisherWay(w, sendOffers("/whip/"), func(ctx context.Context, c *caller, i int) (stream, error) {
		p := newPeer()
		err := p.dial(ctx, c.client(i), "/whip/"+c.path(i), "udp")
		c.keep(p)
		return newRTPStream(c.ctx, p), err
	})
}

func rtmpWay(name string, secure bool) way {
	w := way{name: name, setting: "rtmp", network: "tcp", tls: secure, anonymousHandshake: true}
	return publisherWay(w, sendUnfinished(unfinishedRTMP, secure), func(ctx context.Context, c *caller, i int) (stream, error) {
		s, err := dialRTMP(ctx, c.client(i), strings.ToLower(name), c.path(i))
		if err == nil {
			c.keep(s)
		}
		return s, err
	})
}

func srtWay() way {
	w := way{name: "SRT", setting: "srt", network: "udp", anonymousHandshake: true}
	return publisherWay(w, sendUnfinished(srtInduction, false), func(ctx context.Context, c *caller, i int) (stream, error) {
		to := &url.URL{Scheme: "srt", Host: c.node.addresses["srt"], RawQuery: "streamid=publish:" + c.path(i) + ":" + c.client(i).token}
		writer, err := srt.Push(ctx, c.owner, bridge.Remote{URL: to}, opusFormat, h264Format)
		if err == nil {
			c.keep(writer)
		}
		return srtStream{writer}, err
	})
}

// Resolve makes a client a bridge.Dialer.
func (client) Resolve(_ context.Context, address string) (netip.AddrPort, error) {
	return netip.ParseAddrPort(address)
}

// sendOffers returns a driver whose sessions never connect.
func sendOffers(prefix string) driver {
	return func(c *caller) {
		extra := strings.Repeat("a=x-"+strings.Repeat("x", 195)+"\n", 128/c.size.inputShare)
		c.open(c.size.connections/c.size.inputShare/4, func(ctx context.Context, i int) error {
			session, err := newPeer().offer(ctx, c.client(i), prefix+c.path(i), extra)
			if err == nil {
				c.keep(sessionURL{c.client(i), session})
			}
			return err
		})
	}
}

type sessionURL struct {
	client client
	url    string
}

func (s sessionURL) Close() error {
	return s.client.do(context.Background(), "DELETE", s.url, "").err()
}

// A greedy caller's RTP is as fast as the node reads it, but no faster: losses in the kernel would
// depend on the machine, and not on the node. At most cap(windows) runs of windowSize packets are unread.
var windows = make(chan struct{}, 2)

const windowSize = 32

// rtpStream is a greedy WHIP publisher, or the WHEP server of a source.
type rtpStream struct {
	ctx        context.Context
	peer       *peer
	packetizer packetizer
}

func newRTPStream(ctx context.Context, p *peer) *rtpStream {
	return &rtpStream{ctx, p, packetizer{audioType: p.remote.audioType, videoType: p.remote.videoType}}
}

func (s *rtpStream) write(f frame) error {
	windows <- struct{}{}
	defer func() { <-windows }()
	sent := 0
	for packet := range s.packetizer.packets(f) {
		if _, err := s.peer.send(packet); err != nil {
			return err
		}
		sent++
		if sent%windowSize == 0 {
			if err := s.awaitRead(); err != nil {
				return err
			}
			<-windows // the other streams take turns
			windows <- struct{}{}
		}
	}
	return nil
}

func (s *rtpStream) awaitRead() error {
	ctx, cancel := context.WithTimeout(s.ctx, testwait.HangGuard)
	defer cancel()
	return s.peer.roundTrip(ctx)
}

func writeFrame(w bridge.Writer, f frame) error {
	if err := w.Write(bridge.Frame{Format: opusFormat, PTS: f.at, DTS: f.at, Data: f.audio}); err != nil {
		return err
	}
	return w.Write(bridge.Frame{Format: h264Format, PTS: f.at, DTS: f.at, Key: f.key, Data: f.lengthPrefixed()})
}

type srtStream struct{ bridge.Writer }

func (s srtStream) write(f frame) error {
	if f.unfinished {
		// Once a frame has continued after its apparent end, only the next frame ends one.
		small := fakeVideo().frame(1, 0, 0, f.at-time.Millisecond)
		for range 2 {
			if err := writeFrame(s, small); err != nil {
				return err
			}
		}
	}
	return writeFrame(s, f)
}

// rtmpStream is an RTMP publisher, and the dialer of its connection.
type rtmpStream struct {
	bridge.Writer
	client
	allowed atomic.Int64 // bytes that the connection still sends
}

func dialRTMP(ctx context.Context, c client, scheme, path string) (s *rtmpStream, err error) {
	s = &rtmpStream{client: c}
	s.allowed.Store(math.MaxInt64)
	to := bridge.Remote{URL: &url.URL{Scheme: scheme, Host: c.node.addresses["rtmp"], Path: "/" + path}, Secret: c.token}
	s.Writer, err = rtmp.Push(ctx, s, to, opusFormat, h264Format)
	return s, err
}

func (s *rtmpStream) write(f frame) error {
	if f.unfinished {
		s.allowed.Store(int64(len(f.units[len(f.units)-1]))) // less than the frame with its headers
	}
	return writeFrame(s, f)
}

func (s *rtmpStream) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := s.client.DialContext(ctx, network, address)
	return truncatedConn{conn, &s.allowed}, err
}

func (s *rtmpStream) DialTLSContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := s.client.DialTLSContext(ctx, network, address)
	return truncatedConn{conn, &s.allowed}, err
}

// truncatedConn discards what is written beyond the allowed bytes.
type truncatedConn struct {
	net.Conn
	allowed *atomic.Int64
}

func (c truncatedConn) Write(b []byte) (int, error) {
	excess := max(0, -c.allowed.Add(-int64(len(b))))
	_, err := c.Conn.Write(b[:max(0, int64(len(b))-excess)])
	return len(b), err
}
