package gatewaytest

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/whip"
)

// Film is decodable video and audio that a FilmPublisher sends in a loop.
type Film struct {
	Video []byte   // H264 in Annex B, as for LoopH264
	Audio [][]byte // Opus in frames of 20 ms
}

// FilmPublisher is a pion publisher that sends a Film. On a keyframe request it skips
// to the next group of pictures, which is as fast as an encoder and costs nothing.
type FilmPublisher struct {
	PC      *webrtc.PeerConnection
	Session *whip.ClientSession

	conn        *publisherConn
	keyframeDue atomic.Bool
	requests    atomic.Int64

	mu   sync.Mutex    // guards the fields below
	last time.Time     // when the last video frame was sent
	gap  time.Duration // longest time between two video frames
}

// PublishFilm starts a publisher at a WHIP URL. It runs until Close or the end of the
// test.
func PublishFilm(t testing.TB, url string, f Film) *FilmPublisher {
	t.Helper()
	var list []Codec
	for _, c := range Codecs() {
		if c.Name == "H264" || c.Name == "opus" {
			list = append(list, c)
		}
	}
	conn := newPublisherConn(t, Way{}, list)
	p := &FilmPublisher{PC: conn.pc, conn: conn}
	t.Cleanup(func() { p.Close(t) })
	units, at := accessUnits(f.Video), -1
	next := map[webrtc.RTPCodecType]func(n int) []byte{
		webrtc.RTPCodecTypeVideo: func(int) []byte {
			at = p.nextFrame(units, at)
			return units[at]
		},
		webrtc.RTPCodecTypeAudio: func(n int) []byte { return f.Audio[n%len(f.Audio)] },
	}
	for _, c := range list {
		sender := conn.addTrack(t, c, next[c.Kind])
		conn.onKeyframeRequest(sender, func() {
			p.requests.Add(1)
			p.keyframeDue.Store(true)
		})
	}
	p.Session = conn.publish(t, url)
	return p
}

// nextFrame returns the index of the access unit to send after at.
func (p *FilmPublisher) nextFrame(units [][]byte, at int) int {
	p.recordSend(time.Now())
	at = (at + 1) % len(units)
	for p.keyframeDue.Load() && !startsGroup(units[at]) {
		at = (at + 1) % len(units)
	}
	if startsGroup(units[at]) {
		p.keyframeDue.Store(false)
	}
	return at
}

// startsGroup reports whether an access unit begins with parameter sets, which precede
// every keyframe.
func startsGroup(unit []byte) bool {
	at := nextStart(unit, 0)
	return at >= 0 && at+3 < len(unit) && unit[at+3]&0x1f == 7
}

// Requests returns the number of keyframe requests received.
func (p *FilmPublisher) Requests() int { return int(p.requests.Load()) }

// recordSend records that a video frame is sent.
func (p *FilmPublisher) recordSend(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.last.IsZero() {
		p.gap = max(p.gap, now.Sub(p.last))
	}
	p.last = now
}

// Gap returns the longest time between two video frames since the previous call. On a
// busy machine the publisher stalls too.
func (p *FilmPublisher) Gap() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	gap := p.gap
	p.gap = 0
	return gap
}

// Close sends DELETE and then closes the connection.
func (p *FilmPublisher) Close(t testing.TB) {
	t.Helper()
	p.conn.close(t, p.Session)
	p.Session = nil
}
