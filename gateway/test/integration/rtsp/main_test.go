//go:build e2e

// Package rtsp_test tests viewers that play by RTSP.
package rtsp_test

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/url"
	"testing"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/conn"
	"github.com/pion/rtp"
	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const admin, viewerKey = "all-admin-key", "watch-key-1"

func withRTSP(c *gateway.Config) { c.RTSP = ":0" }

// room is the room "demo", with the setting rtsp.
type room struct {
	fixture.Room
	url *url.URL
}

func startRoom(t *testing.T, options ...func(*gateway.Config)) room {
	t.Helper()
	return enable(fixture.StartRoom(t, append(options, withRTSP)...))
}

// enable needs a room without an owner, so that the URL is that of the room's Node.
func enable(r fixture.Room) room {
	u, err := url.Parse(fixture.Decode[struct{ URLs struct{ RTSP string } }](r.T, r.Set(`{"rtsp":true}`)).URLs.RTSP)
	if err != nil {
		r.T.Fatal(err)
	}
	return room{r, u}
}

func (r room) publish(name, codec string) *gatewaytest.ClipPublisher {
	return r.publishClips(name, recordingtest.FakeVideo(codec, recordingtest.Small), recordingtest.FakeAudio())
}

func (r room) publishClips(name string, clips ...*recordingtest.Clip) *gatewaytest.ClipPublisher {
	var senders []*recordingtest.Sender
	for _, c := range clips {
		senders = append(senders, &recordingtest.Sender{Clip: c})
	}
	return gatewaytest.PublishClips(r.T, r.Node.URL()+"/whip/demo/"+name, gatewaytest.Way{Token: "publish-key"}, senders...)
}

// dialer connects on the test's network.
type dialer struct {
	bridge.Dialer
	t *testing.T
}

func (d dialer) DialContext(_ context.Context, _, address string) (net.Conn, error) {
	return sim.Dial(d.t, address)
}

// client sends single requests and reads single packets.
type client struct {
	net.Conn
	t        *testing.T
	url, key string
	messages *conn.Conn
	last     map[int]rtp.Header // by channel
}

func (r room) dial(key string) *client {
	c, err := sim.Dial(r.T, r.url.Host)
	if err != nil {
		r.T.Fatal(err)
	}
	r.T.Cleanup(func() { c.Close() })
	return &client{c, r.T, r.url.String(), key, conn.NewConn(bufio.NewReader(c), c), map[int]rtp.Header{}}
}

func (r room) play(key string) *client {
	r.T.Helper()
	c := r.dial(key)
	c.do(200, "DESCRIBE", "", "")
	c.start()
	return c
}

func (c *client) start() {
	c.t.Helper()
	c.do(200, "SETUP", "/track=video", "RTP/AVP/TCP;interleaved=0-1")
	c.do(200, "SETUP", "/track=audio", "RTP/AVP;client_port=2-3,RTP/AVP/TCP")
	c.do(200, "PLAY", "/", "")
}

func (c *client) send(method, suffix, transport string) {
	credentials := base64.StdEncoding.EncodeToString([]byte("any:" + c.key))
	fmt.Fprintf(c, "%s %s%s RTSP/1.0\r\nCSeq: 1\r\nAuthorization: Basic %s\r\nTransport: %s\r\n\r\n", method, c.url, suffix, credentials, transport)
}

func (c *client) expect(want base.StatusCode) {
	c.t.Helper()
	if res, err := c.messages.ReadResponse(); err != nil || res.StatusCode != want {
		c.t.Fatalf("got %v, %v, want status %d", res, err, want)
	}
}

func (c *client) do(want base.StatusCode, method, suffix, transport string) {
	c.t.Helper()
	c.send(method, suffix, transport)
	c.expect(want)
}

// read returns the packets of each channel during d. Their numbers and times must be continuous.
func (c *client) read(d time.Duration) (counts [4]int) {
	c.t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(d + fixture.WaitTimeout))
	for end := time.Now().Add(d); time.Now().Before(end); {
		in, err := c.messages.ReadInterleavedFrame()
		if err != nil {
			c.t.Fatal(err)
		}
		counts[in.Channel]++
		var p rtp.Packet
		if in.Channel%2 == 1 || p.Unmarshal(in.Payload) != nil {
			continue
		}
		if last, ok := c.last[in.Channel]; ok && (p.SSRC != last.SSRC || p.SequenceNumber != last.SequenceNumber+1 || p.Timestamp-last.Timestamp > 10*90000) {
			c.t.Fatalf("got %+v after %+v", p.Header, last)
		}
		c.last[in.Channel] = p.Header
	}
	return counts
}

func (c *client) wantMedia() {
	c.t.Helper()
	if n := c.read(3 * time.Second); n[0] < 45 || n[1] == 0 || n[2] < 100 || n[3] == 0 {
		c.t.Fatalf("got %v packets, want video and audio with reports", n)
	}
}

func (c *client) wantEnd(within time.Duration) {
	c.t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(within))
	if _, err := io.Copy(io.Discard, c); err != nil {
		c.t.Fatalf("got %v, want the end of the connection", err)
	}
}
