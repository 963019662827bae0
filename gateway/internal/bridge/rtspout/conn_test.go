package rtspout

import (
	"bufio"
	"strings"
	"testing"
)

func FuzzRequest(f *testing.F) {
	f.Add("DESCRIBE rtsp://host/room?token=a RTSP/1.0\r\nCSeq: 1\r\nAuthorization: Basic YTpi\r\nContent-Length: 1\r\n\r\nx")
	f.Add("$\x01\x00\x01xSETUP * RTSP/1.0\nTransport: RTP/AVP;client_port=2-3,RTP/AVP/TCP;interleaved=254-255\n\n")
	f.Fuzz(func(t *testing.T, input string) {
		r := bufio.NewReader(strings.NewReader(input))
		for req, err := readRequest(r); err == nil; req, err = readRequest(r) {
			if req.method != "" {
				req.key()
			}
			if c := parseTransport(req.transport, 0); c != nil && (c[0]|c[1])&^0xff != 0 {
				t.Errorf("got the channels %v", c)
			}
		}
	})
}
