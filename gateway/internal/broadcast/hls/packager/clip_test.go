package packager

import (
	"io"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// clipSource connects a recordingtest.Sender to a track.
type clipSource struct {
	packets chan []byte
	done    <-chan struct{}
	track   *sfu.Track
}

func (c *clipSource) Packet(p *rtp.Packet) {
	b, _ := p.Marshal()
	select {
	case c.packets <- b:
	case <-c.done: // a track stops reading when its room ends
	}
}

func (c *clipSource) Report(ntp uint64, timestamp uint32) {
	c.track.SenderReport(ntp, timestamp, time.Now())
}

func (c *clipSource) Read(b []byte) (int, error) {
	p, ok := <-c.packets
	if !ok {
		return 0, io.EOF
	}
	return copy(b, p), nil
}

func (*clipSource) WriteRTCP([]rtcp.Packet) error { return nil }

// play sends a clip until the publisher stops.
func (p *publisher) play(sender *recordingtest.Sender) *sfu.Track {
	p.t.Helper()
	source := &clipSource{packets: make(chan []byte, 256), done: p.ctx.Done()}
	var err error
	source.track, err = p.claim.AddTrack(sfu.TrackConfig{Kind: sender.Clip.Kind(), Codec: sender.Clip.Codec}, source)
	if err != nil {
		p.t.Fatal(err)
	}
	sender.From = time.Since(p.epoch)
	p.wg.Go(func() {
		defer close(source.packets)
		sender.Run(p.ctx, p.epoch, source)
	})
	return source.track
}
