//go:build e2e

package remotes_test

import (
	"bufio"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/conn"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

const largeFramesSDP = "v=0\r\no=- 0 0 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\nm=video 0 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\n" +
	"a=fmtp:96 packetization-mode=1;sprop-parameter-sets=Z0LgH9oKNkA=,aM48gA==\r\n"

// answerSetup responds to a client's requests up to PLAY, and returns the path that it plays.
func answerSetup(c *conn.Conn) (path string, err error) {
	for {
		req, err := c.ReadRequest()
		if err != nil {
			return "", err
		}
		res := &base.Response{StatusCode: base.StatusOK, Header: base.Header{"CSeq": req.Header["CSeq"], "Transport": req.Header["Transport"]}}
		if req.Method == base.Describe {
			res.Body = []byte(largeFramesSDP)
		}
		if err := c.WriteResponse(res); err != nil || req.Method == base.Play {
			return req.URL.Path, err
		}
	}
}

// sendKeyframe sends the first packets of frame n, which has 40 of 10 kB.
func sendKeyframe(c *conn.Conn, n, packets int) error {
	const all, size = 40, 10_000
	for i := range packets {
		payload := append([]byte{0x7c, 0x05}, slices.Repeat([]byte{0x88}, size)...) // FU-A
		switch i {
		case 0:
			payload[1] |= 0x80
		case all - 1:
			payload[1] |= 0x40
		}
		header := rtp.Header{Version: 2, PayloadType: 96, Marker: i == all-1, SequenceNumber: uint16(n*all + i), Timestamp: uint32(n * 90000)}
		packet, err := (&rtp.Packet{Header: header, Payload: payload}).Marshal()
		if err != nil {
			return err
		}
		if err := c.WriteInterleavedFrame(&base.InterleavedFrame{Payload: packet}, make([]byte, 2*size)); err != nil {
			return err
		}
	}
	return nil
}

// Each of the tenant's rooms holds less than the room with the camera.
func TestRoomsOfATenantGiveWayTogether(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		var cameraConnections atomic.Int64
		startServer(t, func(nc net.Conn) {
			c := conn.NewConn(bufio.NewReader(nc), nc)
			if path, _ := answerSetup(c); path != "/camera" {
				_ = sendKeyframe(c, 0, 30) // the node may have closed the connection
				return
			}
			cameraConnections.Add(1)
			for n := 0; sendKeyframe(c, n, 40) == nil; n++ {
				time.Sleep(time.Second)
			}
		})
		b := fixture.StartRoom(t, fixture.WithDialLoopback, func(c *gateway.Config) { c.MemoryLimit = 64 << 20 })
		const path = "/v1/rooms/demo/sources/main"
		b.Call("", "PUT", path, operator, `{"url":"rtsp://`+serverAddress+`/camera"}`)
		unfinished := storeSources(t, b, 160, 2, `{"url":"rtsp://`+serverAddress+`/unfinished"}`)
		time.Sleep(5 * time.Second)
		wantState(b, path, "live", "")
		if got := cameraConnections.Load(); got != 1 {
			t.Errorf("got %d connections to the camera, want 1", got)
		}
		if !slices.ContainsFunc(unfinished, func(path string) bool { return stateOf(b, path).Cause == "overloaded" }) {
			t.Error("none of the tenant's sources has given way")
		}
	})
}
