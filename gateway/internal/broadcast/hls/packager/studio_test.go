package packager

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bluenviron/gohlslib/v2/pkg/playlist"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/nalu"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	testRoom        = "show"
	reconnectWindow = 30 * time.Second
)

var (
	h264Codec = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeH264, ClockRate: cmaf.VideoRate}
	vp8Codec  = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: cmaf.VideoRate}
	opusCodec = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: audioRate, Channels: 2}
)

// studio is a room of a real SFU with publishers and a packager.
type studio struct {
	*monitor
	t        *testing.T
	rooms    *sfu.Rooms
	cfg      Config
	packager *Packager
	epoch    time.Time
	maxLag   time.Duration // see run
	// stalls are the times since epoch between which the publishers' packets are held back. They
	// are set before anything is published.
	stalls [][2]time.Duration
}

func newStudio(t *testing.T) *studio {
	t.Helper()
	s := &studio{t: t, rooms: sfu.NewRooms(sfu.DefaultConfig(), slog.New(slog.DiscardHandler)), epoch: time.Now()}
	s.cfg, s.maxLag = Config{Room: testRoom, Rooms: s.rooms, Silence: new(playout.Silenced)}, 1100*time.Millisecond
	s.cfg.ReconnectWindow = func() time.Duration { return reconnectWindow }
	t.Cleanup(s.rooms.Close)
	if _, err := s.rooms.Create(testRoom, sfu.Settings{Replace: true}); err != nil {
		t.Fatal(err)
	}
	return s
}

// inStudio runs a test on virtual time.
func inStudio(t *testing.T, test func(t *testing.T, s *studio)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, newStudio(t)) })
}

func (s *studio) launch() {
	s.t.Helper()
	p, err := Start(s.cfg)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(p.Close)
	s.packager = p
	if s.cfg.Resume == nil {
		s.monitor = newMonitor(s.t, p.window)
	}
	s.window = p.window
}

// start starts a packager and returns its first multivariant playlist.
func (s *studio) start() *playlist.Multivariant {
	s.t.Helper()
	s.launch()
	return s.multivariant()
}

func (s *studio) multivariant() *playlist.Multivariant {
	s.t.Helper()
	b, err := s.packager.Multivariant(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	var p playlist.Multivariant
	if err := p.Unmarshal(b); err != nil {
		s.t.Fatalf("%v\n%s", err, b)
	}
	s.check("index.m3u8", b)
	s.observe()
	return &p
}

// run lets virtual time pass, and fails if a live playlist is further behind than maxLag.
func (s *studio) run(d time.Duration) {
	s.t.Helper()
	const step = 250 * time.Millisecond
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(step)
		synctest.Wait()
		s.observe()
		if lag := s.lag(); lag > s.maxLag && !s.packager.Ended() {
			s.t.Fatalf("at %v, a rendition is %v behind", time.Since(s.epoch), lag)
		}
	}
}

// lag returns how far the slowest rendition is behind the clock.
func (s *studio) lag() (lag time.Duration) {
	s.window.mu.RLock()
	defer s.window.mu.RUnlock()
	for _, r := range s.window.renditions {
		if last := r.last(); last != nil {
			lag = max(lag, time.Since(last.Date.Add(last.Duration)))
		}
	}
	return lag
}

// arrival returns when a packet that is sent at a time reaches the node.
func (s *studio) arrival(sent time.Duration) time.Duration {
	for _, stall := range s.stalls {
		if sent >= stall[0] && sent < stall[1] {
			return stall[1]
		}
	}
	return sent
}

func (s *studio) mute(m sfu.Muted) {
	s.t.Helper()
	if _, err := s.rooms.Mute(testRoom, "main", m); err != nil {
		s.t.Fatal(err)
	}
}

// publisher is a claim whose tracks are written by goroutines.
type publisher struct {
	*studio
	claim *sfu.Claim
	ctx   context.Context
	stop  func()
	wg    sync.WaitGroup
}

func (s *studio) publish(name string, video bool) *publisher {
	s.t.Helper()
	cfg := sfu.ClaimConfig{Video: video}
	if video {
		cfg.VideoCodec = webrtc.MimeTypeH264
	}
	return s.announce(name, cfg)
}

// announce starts a publisher whose offer has the kinds of tracks that cfg names.
func (s *studio) announce(name string, cfg sfu.ClaimConfig) *publisher {
	s.t.Helper()
	cfg.Session = fmt.Sprint(name, time.Since(s.epoch))
	claim, err := s.rooms.Publish(testRoom, name, cfg)
	if err == nil {
		err = claim.Start()
	}
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	p := &publisher{studio: s, claim: claim, ctx: ctx}
	p.stop = func() { cancel(); p.wg.Wait(); claim.Close() }
	s.t.Cleanup(p.stop)
	return p
}

// stream describes a track. Its frames are numbered by their time since the studio's epoch,
// and its timestamps wrap 5 s after that.
type stream struct {
	tag      string // marks its frames
	codec    webrtc.RTPCodecCapability
	rid      string
	from     *stream // the source of a rung
	width    int     // default 160
	fps      int     // default 25
	gop      int     // frames; 0 means keyframes on request only
	reorders bool    // two B-frames follow each P-frame
	delay    time.Duration
	frames   func(n int) (data []byte, shown int) // replaces the generated frames

	paused atomic.Bool  // nothing is captured
	ended  atomic.Bool  // the track leaves the publication
	last   atomic.Int64 // the number of the last frame sent
	track  *sfu.Track
	source *frameio.Source
	asked  atomic.Bool
}

func (p *publisher) audio(tag string) *stream {
	return p.send(&stream{codec: opusCodec, fps: 50, frames: func(n int) ([]byte, int) { return fmt.Appendf([]byte{0xfc}, "#%s:%d#", tag, n), n }})
}

func (p *publisher) send(v *stream) *stream {
	p.t.Helper()
	if v.codec.MimeType == "" {
		v.codec = h264Codec
	}
	if v.fps == 0 {
		v.fps = 25
	}
	source := frameio.NewSource(v.codec, nil, func() { v.asked.Store(true) })
	cfg := source.TrackConfig()
	v.source = source
	var err error
	cfg.RID = v.rid
	if v.from != nil {
		v.track, err = v.from.track.Derive(cfg, source)
	} else {
		v.track, err = p.claim.AddTrack(cfg, source)
	}
	if err != nil {
		p.t.Error(err)
		return v
	}
	p.wg.Go(func() {
		defer source.Close()
		fps, rate := time.Duration(v.fps), int(v.codec.ClockRate)
		first := int(time.Since(p.epoch) * fps / time.Second)
		for n := first; ; n++ {
			select {
			case <-p.ctx.Done():
				return
			case <-time.After(time.Until(p.epoch.Add(p.arrival(time.Duration(n)*time.Second/fps) + v.delay))):
			}
			if v.ended.Load() {
				return
			}
			if !v.paused.Load() {
				v.last.Store(int64(n))
				data, shown := v.frame(n, n == first)
				_ = source.WriteFrame(uint32(math.MaxUint32-5*rate+shown*rate/v.fps), data) // fails once the track has ended
			}
		}
	})
	return v
}

// frame returns the nth frame in decoding order, and its number in presentation order.
func (v *stream) frame(n int, first bool) (data []byte, shown int) {
	if v.frames != nil {
		return v.frames(n)
	}
	key := first || v.gop > 0 && n%v.gop == 0 || v.gop == 0 && v.asked.Swap(false)
	shown = n
	if v.reorders && !key {
		shown += [3]int{-1, 2, -1}[n%v.gop%3]
	}
	tag := fmt.Sprintf("#%s:%d#", v.tag, shown)
	if v.codec.MimeType != webrtc.MimeTypeVP8 {
		return fakeH264(max(v.width, 160), key, tag), shown
	}
	return fakeVP8(320, key, tag), shown
}

// fakeVP8 returns a frame twice as wide as high, with a tag as its data.
func fakeVP8(width int, key bool, tag string) []byte {
	if key {
		return append([]byte{0, 0, 0, 0x9d, 1, 0x2a, byte(width), byte(width >> 8), byte(width / 2), byte(width >> 9)}, tag...)
	}
	return append([]byte{1, 0, 0}, tag...)
}

// fakeH264 returns a frame twice as wide as high, with valid headers and a tag as its data.
func fakeH264(width int, key bool, tag string) []byte {
	return fakeH264OfSize(width, width/2, key, tag)
}

func fakeH264OfSize(width, height int, key bool, tag string) []byte {
	var slice nalu.Writer
	slice.Golomb(0)
	slice.Golomb(5)
	slice.Golomb(0)
	slice.Bits(0xffff, 17)
	for _, c := range []byte(tag) {
		slice.Bits(uint64(c), 8)
	}
	if !key {
		return slice.AppendTo(nil, 0x41)
	}
	var sps, pps nalu.Writer
	sps.Bits(0x42e01f, 24)
	for _, v := range []uint64{0, 0, 2, 1} { // ID, frame_num size, order type, references
		sps.Golomb(v)
	}
	sps.Bits(0, 1)
	sps.Golomb(uint64(width/16 - 1))
	sps.Golomb(uint64(height/16 - 1))
	sps.Bits(0b1100, 4)
	pps.Bits(0xce3c, 16)
	return slice.AppendTo(pps.AppendTo(sps.AppendTo(nil, 0x67), 0x68), 0x65)
}

var tagPattern = regexp.MustCompile(`#(\w+):(\d+)#`)

// tagged is a sample that a stream generated.
type tagged struct {
	seenSample
	n int
}

// tagged returns the samples with a tag.
func (h *history) tagged(tag string) (all []tagged) {
	for _, s := range h.samples() {
		if m := tagPattern.FindSubmatch(s.data); m != nil && string(m[1]) == tag {
			n, _ := strconv.Atoi(string(m[2]))
			all = append(all, tagged{s, n})
		}
	}
	return all
}

// checkTimes fails unless samples are shown when they were captured, within tolerance.
func (s *studio) checkTimes(samples []tagged, fps int, tolerance time.Duration) {
	s.t.Helper()
	if len(samples) == 0 {
		s.t.Fatal("no samples")
	}
	for _, f := range samples {
		captured := s.epoch.Add(time.Duration(f.n) * time.Second / time.Duration(fps))
		if off := s.window.epoch.Add(f.pts).Sub(captured); off.Abs() > tolerance {
			s.t.Fatalf("frame %d is shown %v after its time, want at most %v", f.n, off, tolerance)
		}
	}
}

// checkComplete fails unless samples are consecutive frames.
func (s *studio) checkComplete(samples []tagged, atLeast int) {
	s.t.Helper()
	if len(samples) < atLeast {
		s.t.Fatalf("got %d frames, want at least %d", len(samples), atLeast)
	}
	for i := 1; i < len(samples); i++ {
		if samples[i].n != samples[i-1].n+1 {
			s.t.Fatalf("got frame %d after %d", samples[i].n, samples[i-1].n)
		}
	}
}
