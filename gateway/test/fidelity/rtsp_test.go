package fidelity

import (
	"bufio"
	"cmp"
	"fmt"
	"net"
	"sync"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/conn"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const cameraAddress = "127.0.0.1:554"

// camera sends the same live stream to all its clients, over TCP.
type camera struct {
	*world
	listener    net.Listener
	packetizers [2]packetizer

	mu      sync.Mutex // guards playing
	playing []net.Conn
}

// startCamera returns when the node plays.
func (w *world) startCamera() encoder {
	l, err := sim.ClientEnv(w.t).ListenTCP(cameraAddress)
	w.must(err)
	c := &camera{world: w, listener: l, packetizers: [2]packetizer{{ssrc: 1}, {ssrc: 2}}}
	w.running.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			w.running.Go(func() { c.serve(client) })
		}
	})
	testwait.Eventually(w.t, "the node plays", func() bool { return len(c.clients()) > 0 })
	return c
}

func (c *camera) clients() []net.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.playing
}

func (c *camera) description() []byte {
	const media = "m=%v 0 RTP/AVP %d\r\na=control:%[1]v\r\na=rtpmap:%[2]d %s\r\n"
	b := fmt.Appendf(nil, "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\n"+media, video, 96, c.codec[video]+"/90000")
	if c.codec[audio] == "" {
		return b
	}
	return fmt.Appendf(b, media, audio, 97, map[string]string{
		frames.Opus: "opus/48000/2", frames.PCMU: "PCMU/8000", frames.PCMA: "PCMA/8000",
		frames.AAC: "MPEG4-GENERIC/48000/2\r\na=fmtp:97 mode=AAC-hbr;sizelength=13;indexlength=3;indexdeltalength=3;config=1190",
	}[c.codec[audio]])
}

func (c *camera) serve(client net.Conn) {
	defer client.Close()
	messages := conn.NewConn(bufio.NewReader(client), client)
	for m, err := messages.Read(); err == nil; m, err = messages.Read() {
		req, ok := m.(*base.Request)
		if !ok {
			continue
		}
		res := &base.Response{StatusCode: base.StatusOK, Header: base.Header{"CSeq": req.Header["CSeq"], "Session": {"1"}, "Transport": req.Header["Transport"]}}
		if req.Method == base.Describe {
			res.Body = c.description()
		}
		if messages.WriteResponse(res) == nil && req.Method == base.Play {
			c.mu.Lock()
			c.playing = append(c.playing, client)
			c.mu.Unlock()
		}
	}
}

func (c *camera) send(f *frame) {
	if f.kind == video && c.rejoined == 0 && len(c.clients()) > 1 {
		c.joining = cmp.Or(c.joining, f)
		if f.key {
			c.rejoined = f.pts
		}
	}
	p := &c.packetizers[f.kind]
	if report := p.report(c.script, f); report != nil {
		c.write(2*byte(f.kind)+1, report)
	}
	for _, packet := range p.packets(c.script, f) {
		if !c.loses(f) {
			c.write(2*byte(f.kind), packet)
		}
	}
}

func (c *camera) write(channel byte, packet interface{ Marshal() ([]byte, error) }) {
	b, err := packet.Marshal()
	c.must(err)
	for _, client := range c.clients() {
		_, _ = client.Write(append([]byte{'$', channel, byte(len(b) >> 8), byte(len(b))}, b...)) // a node may leave
	}
}

func (c *camera) close() {
	_ = c.listener.Close()
	for _, client := range c.clients() {
		_ = client.Close()
	}
}
