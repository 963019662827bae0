package restream

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	testRoom  = "show"
	frameTime = 40 * time.Millisecond
)

// studio is a room of a real SFU, with publishers and one destination.
type studio struct {
	*server
	t        *testing.T
	rooms    *sfu.Rooms
	pusher   *Pusher
	epoch    time.Time
	lag      time.Duration // of the last track; see publish
	pushed   time.Duration // when Push began, since epoch
	wg       sync.WaitGroup
	stop     context.CancelFunc // ends Push
	result   chan error         // of Push
	handover Handover           // of Push

	mu      sync.Mutex
	reports []string
}

const reconnectWindow = 30 * time.Second

func newStudio(t *testing.T) *studio {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	s := &studio{t: t, server: newServer(t), epoch: time.Now(), result: make(chan error, 1)}
	s.rooms = sfu.NewRooms(sfu.Config{OnEvent: func(e sfu.Event) {
		if e.Type == sfu.PublicationStarted && s.pusher.cfg.Transcoder != nil {
			s.pusher.cfg.Transcoder.OnRoomEvent(e)
		}
	}}, log)
	s.pusher = New(Config{Rooms: s.rooms, Dialer: s.server, ReconnectWindow: func(string) time.Duration { return reconnectWindow }, Log: log})
	s.pusher.protocols["http"] = protocol{push: s.pushWHIP}
	t.Cleanup(func() { s.wg.Wait(); s.rooms.Close() })
	s.set(sfu.Settings{})
	return s
}

// inStudio runs a test in virtual time.
func inStudio(t *testing.T, test func(s *studio)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(newStudio(t)) })
}

// withSchemes runs a test in virtual time, for a container and for WHIP.
func withSchemes(t *testing.T, test func(s *studio, scheme string)) {
	t.Helper()
	for _, scheme := range []string{"rtmp", "http"} {
		t.Run(scheme, func(t *testing.T) { inStudio(t, func(s *studio) { test(s, scheme) }) })
	}
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (s *studio) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *studio) set(settings sfu.Settings) { s.must(s.rooms.Put(testRoom, settings)) }

func (s *studio) mute(muted bool) {
	_, err := s.rooms.Mute(testRoom, "main", sfu.Muted{Audio: muted, Video: muted})
	s.must(err)
}

func (s *studio) push(scheme, publication string) {
	s.pushTo(bridge.Remote{URL: &url.URL{Scheme: scheme, Host: serverAddress, Path: "/live"}, Secret: streamKey}, publication)
}

func (s *studio) pushTo(to bridge.Remote, publication string) {
	ctx, cancel := context.WithCancel(s.t.Context())
	s.stop, s.pushed = cancel, time.Since(s.epoch)
	s.wg.Go(func() {
		s.result <- s.pusher.Push(ctx, testRoom, publication, to, &s.handover, func(state, cause string) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.reports = append(s.reports, strings.TrimSpace(state+" "+cause))
		})
	})
}

func (s *studio) wantReports(want ...string) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.reports, want) {
		s.t.Errorf("got the reports %q, want %q", s.reports, want)
	}
}

func (s *studio) wantCause(want string) {
	s.t.Helper()
	select {
	case err := <-s.result:
		if CauseOf(err) != want {
			s.t.Errorf("got the cause %q (%v), want %q", CauseOf(err), err, want)
		}
	case <-time.After(time.Minute):
		s.t.Errorf("Push continues, want the cause %q", want)
	}
}

// stream describes a track. Its frames carry its tag and their time since the studio's epoch.
type stream struct {
	tag, rid string
	codec    string // default H264
	large    bool
	gop      int  // frames; 0 means keyframes on request only
	bFrames  bool // a pyramid of three follows each P-frame; gop must be 4n+1
	mistimed bool // they are stamped in decoding order
	padding  int
	clip     [][]byte // one second, which replaces the generated frames

	reorderBy int           // see reorderingSource
	burst     time.Duration // an encoder's stream, of which so much is sent at once

	paused, asked atomic.Bool
	track         *sfu.Track
}

func audio(tag string) *stream { return &stream{tag: tag, codec: frames.Opus} }

// publish starts a publisher whose timestamps wrap after a second. Goroutines that wake at one
// virtual instant run in any order, so each track lags a little behind the test's steps, the
// pipeline's ticks and the earlier tracks.
func (s *studio) publish(name string, streams ...*stream) (stop func()) {
	s.t.Helper()
	cfg := sfu.ClaimConfig{Session: fmt.Sprint(name, time.Since(s.epoch)), Video: streams[0].codec != frames.Opus}
	if streams[len(streams)-1].codec == frames.Opus {
		cfg.AudioCodec = webrtc.MimeTypeOpus
	}
	if cfg.Video {
		cfg.VideoCodec = "video/" + cmp.Or(streams[0].codec, frames.H264)
	}
	claim, err := s.rooms.Publish(testRoom, name, cfg)
	s.must(err)
	s.must(claim.Start())
	ctx, cancel := context.WithCancel(s.t.Context())
	start := time.Now()
	for _, v := range streams {
		codec, interval := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeH264, ClockRate: 90000}, frameTime
		switch v.codec {
		case frames.Opus:
			codec, interval = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2}, 20*time.Millisecond
		case frames.G722:
			codec = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeG722, ClockRate: 8000}
		case frames.VP8:
			codec.MimeType = webrtc.MimeTypeVP8
		}
		if v.clip != nil {
			interval = time.Second / time.Duration(len(v.clip))
		}
		source := frameio.NewSource(codec, nil, func() { v.asked.Store(true) })
		track := source.TrackConfig()
		track.Kind, _, _ = strings.Cut(codec.MimeType, "/")
		track.RID, track.Continuous = v.rid, v.burst > 0
		var packets sfu.Source = source
		if v.reorderBy > 0 {
			packets = &reorderingSource{Source: source, by: v.reorderBy}
		}
		v.track, err = claim.AddTrack(track, packets)
		s.must(err)
		v.track.SenderReport(1<<40, -codec.ClockRate, start)
		s.lag += time.Microsecond
		first := start.Add(s.lag - v.burst)
		s.wg.Go(func() {
			defer source.Close()
			for n := 0; ; n++ {
				select {
				case <-ctx.Done():
					return
				case <-time.After(time.Until(first.Add(time.Duration(n) * interval))):
				}
				if at := time.Duration(v.position(n)) * interval; !v.paused.Load() {
					ticks := uint32(math.Round(at.Seconds() * float64(codec.ClockRate)))
					_ = source.WriteFrame(ticks-codec.ClockRate, v.frame(n, start.Sub(s.epoch)+at)) // fails once the track has ended
				}
			}
		})
	}
	return func() { cancel(); claim.Close() }
}

// position returns the number in presentation order of the nth frame.
func (v *stream) position(n int) int {
	if !v.bFrames || v.mistimed || n%v.gop == 0 {
		return n
	}
	return n + [4]int{-1, 3, 0, -2}[n%v.gop%4]
}

func (v *stream) frame(n int, at time.Duration) []byte {
	asked := v.asked.Swap(false) // the first frame also satisfies a request
	key := n == 0 || v.gop > 0 && n%v.gop == 0 || v.gop == 0 && asked
	body := fmt.Sprintf("#%s:%d#%s", v.tag, at.Milliseconds(), strings.Repeat("x", v.padding))
	switch {
	case v.clip != nil:
		return v.clip[n%len(v.clip)]
	case v.codec == frames.Opus:
		return []byte("\xfc" + body)
	case v.codec == frames.VP8 && key:
		return []byte("\x00\x00\x00\x9d\x01\x2a\xa0\x00\x60\x00" + body)
	case v.codec == frames.VP8:
		return []byte("\x01\x00\x00" + body)
	}
	return v.h264(n, key, body)
}

// h264 returns a frame with valid headers.
func (v *stream) h264(n int, key bool, body string) []byte {
	sps := "\x67\x42\xe0\x1f\xda\x0a\x36\x40" // Baseline, 160x96
	switch {
	case v.bFrames && !key:
		// The slice type, and four bits each of frame_num and pic_order_cnt_lsb.
		nal, header, order := byte(0x01), 0b1_00111_1<<9, (&stream{bFrames: true, gop: v.gop}).position(n%v.gop)
		if n%v.gop%4 == 1 {
			nal, header = 0x41, 0b1_00110_1<<9
		}
		return joinNALs(string(binary.BigEndian.AppendUint16([]byte{nal}, uint16(header|order%16<<1|1))) + body)
	case !key:
		return joinNALs("\x41\x9a" + body)
	case v.bFrames:
		sps = "\x67\x4d\x00\x1f\xf4\x14\x6c\x80" // Main, with pic_order_cnt_type 0
	case v.large:
		sps = "\x67\x42\xe0\x1f\xda\x05\x06\x64" // 320x192
	}
	return joinNALs(sps, "\x68\xce\x3c\x80", "\x65\x88\x84\x3f"+body)
}

func joinNALs(nals ...string) (data []byte) {
	for _, nal := range nals {
		data = append(binary.BigEndian.AppendUint32(data, uint32(len(nal))), nal...)
	}
	return data
}

// transcode gives the studio a real transcoder, whose encoder follows the virtual clock.
func (s *studio) transcode() *fakeEncoders {
	e := &fakeEncoders{}
	service := transcode.New(transcode.Config{Rooms: s.rooms, Enabled: func(string) bool { return true }, Encoders: e, MaxPixels: 1 << 20, Log: s.pusher.cfg.Log})
	s.pusher.cfg.Transcoder = service
	s.set(sfu.Settings{Transcode: true})
	s.wg.Go(func() { service.Run(s.t.Context()) })
	return e
}

type fakeEncoders struct{ running atomic.Int32 }

func (e *fakeEncoders) Start(ctx context.Context, _, _ string, spec encoder.Spec) (encoder.Job, error) {
	j := &fakeJob{out: make(chan frameio.Packet, 1024), next: spec.Start}
	j.ctx, j.cancel = context.WithCancel(ctx)
	e.running.Add(1)
	context.AfterFunc(j.ctx, func() { e.running.Add(-1) })
	return j, nil
}

// fakeJob makes H264 with the tag "rung", and leaves out reordered frames.
type fakeJob struct {
	ctx     context.Context
	cancel  context.CancelFunc
	out     chan frameio.Packet
	next    int64
	started bool
}

func (j *fakeJob) Write(ms int64, key bool, data []byte) error {
	if ms >= j.next {
		key, j.started, j.next = key || !j.started, true, ms+1
		j.out <- frameio.Packet{Millis: ms, Key: key, Data: new(stream).h264(0, key, "#rung"+string(data[bytes.LastIndexByte(data, ':'):]))}
	}
	return j.ctx.Err()
}

func (j *fakeJob) Read() (int, frameio.Packet, error) {
	select {
	case p := <-j.out:
		return 0, p, nil
	case <-j.ctx.Done():
		return 0, frameio.Packet{}, j.ctx.Err()
	}
}

func (*fakeJob) Node() string              { return "worker" }
func (*fakeJob) Draining() <-chan struct{} { return nil }
func (j *fakeJob) Close() error            { j.cancel(); return nil }
