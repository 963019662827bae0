//go:build e2e && unix

package mix

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/png"
	"io"
	"log/slog"
	"math"
	"math/cmplx"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/workers"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testproc"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

const (
	testRoom     = "studio"
	systemFFmpeg = "/usr/bin/ffmpeg" // starts faster than the newer one
)

// ffmpegs returns the distribution's ffmpeg and the newer one by name. The short tier takes only
// the one that n selects. Package gatewaytest has the list too, but imports this package.
func ffmpegs(t *testing.T, n int) map[string]string {
	t.Helper()
	all := map[string]string{"system": systemFFmpeg, "newer": recordingtest.Program(t)}
	if testwait.Size(1, 2) == 1 {
		delete(all, []string{"newer", "system"}[n%2])
	}
	return all
}

// studio is a room with a mix service.
type studio struct {
	*Service
	t        *testing.T
	rooms    *sfu.Rooms
	tool     *ffmpeg.Tool
	settings atomic.Pointer[cluster.Mix]
	full     atomic.Bool  // reservations are refused
	reserved atomic.Int32 // reservations that are held
	pids     pidLog
}

func newStudio(t *testing.T, path string, settings cluster.Mix, maxPixels int) *studio {
	t.Helper()
	s := &studio{t: t}
	log := slog.New(slog.NewTextHandler(testlog.Output(t), &slog.HandlerOptions{Level: slog.LevelWarn}))
	s.pids.Handler = log.Handler()
	s.tool = ffmpeg.New(path, slog.New(&s.pids))
	local, err := encoder.New(s.tool, encoder.Config{MaxPixels: maxPixels})
	if err != nil {
		t.Fatal(err)
	}
	s.rooms = sfu.NewRooms(sfu.Config{OnEvent: func(e sfu.Event) { s.OnRoomEvent(e) }}, log)
	s.Service = New(Config{
		Node: "a", Rooms: s.rooms, FFmpeg: s.tool, Encoder: local, Log: log, Owns: func(string) bool { return true },
		Settings: func(string) (cluster.Room, bool) { return cluster.Room{Mix: s.settings.Load()}, true },
		Reserve: func(context.Context, encoder.Spec, func(error)) (func(), error) {
			if s.full.Load() {
				return nil, workers.ErrNoCapacity
			}
			s.reserved.Add(1)
			return func() { s.reserved.Add(-1) }, nil
		},
	})
	s.stallTimeout = testwait.HangGuard // a busy machine can starve ffmpeg for seconds
	s.set(settings)
	var running sync.WaitGroup
	running.Go(func() { s.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		s.rooms.Close()
		if s.tool.Running() != 0 || s.reserved.Load() != 0 {
			t.Errorf("%d processes and %d reservations are left", s.tool.Running(), s.reserved.Load())
		}
	})
	return s
}

func (s *studio) set(settings cluster.Mix) {
	s.settings.Store(&settings)
	s.Apply(cluster.Change{Room: &cluster.Room{Name: testRoom, Mix: &settings}})
}

func (s *studio) mute(name string, m sfu.Muted) {
	s.t.Helper()
	if _, err := s.rooms.Mute(testRoom, name, m); err != nil {
		s.t.Fatal(err)
	}
}

// until waits for a value.
func until(t *testing.T, want string, get func() string) {
	t.Helper()
	for deadline := time.Now().Add(testwait.HangGuard); ; time.Sleep(20 * time.Millisecond) {
		if got := get(); got == want {
			return
		} else if time.Now().After(deadline) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}

// reports waits for a status such as "running; a: muted, running".
func (s *studio) reports(want string) {
	s.t.Helper()
	text := func(c Condition) string { return strings.TrimSpace(fmt.Sprint(c.State, " ", c.Reason)) }
	until(s.t, want, func() string {
		status := s.Status(testRoom)
		got := text(status.Condition)
		for _, source := range status.Sources {
			got += fmt.Sprintf("; %s: %s, %s", source.Name, text(source.Audio), text(source.Video))
		}
		return got
	})
}

// pidLog collects the processes whose IDs package ffmpeg logs, by their purpose.
type pidLog struct {
	slog.Handler
	mu        sync.Mutex
	processes map[string][]*os.Process
}

func (*pidLog) Enabled(context.Context, slog.Level) bool { return true }

func (l *pidLog) Handle(_ context.Context, r slog.Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.processes == nil {
		l.processes = map[string][]*os.Process{}
	}
	var purpose string
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "purpose":
			purpose = a.Value.String()
		case "pid":
			p, _ := os.FindProcess(int(a.Value.Int64())) // it never fails on Unix
			l.processes[purpose] = append(l.processes[purpose], p)
		}
		return true
	})
	return nil
}

// signal sends a signal to the processes of a purpose that still exist, and returns their IDs.
func (l *pidLog) signal(purpose string, sig syscall.Signal) (pids []int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.processes[purpose] {
		if p.Signal(sig) == nil {
			pids = append(pids, p.Pid)
		}
	}
	return pids
}

// suspend stops the processes of a purpose, and waits until they have stopped.
func (l *pidLog) suspend(t *testing.T, purpose string) {
	t.Helper()
	for _, pid := range l.signal(purpose, syscall.SIGSTOP) {
		testproc.Suspend(t, pid)
	}
}

// encodeClip returns what ffmpeg makes of a lavfi source.
func encodeClip(t *testing.T, source, output string) []byte {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), systemFFmpeg, strings.Fields("-v error -f lavfi -i "+source+" "+output+" -")...).Output()
	if err != nil {
		t.Fatalf("ffmpeg -i %s %s: %v", source, output, err)
	}
	return out
}

// videoClip encodes a second of a lavfi source as H264 or VP8.
func videoClip(t *testing.T, codec, source string, x264Params ...string) *recordingtest.Clip {
	t.Helper()
	c := &recordingtest.Clip{Codec: webrtc.RTPCodecCapability{MimeType: "video/" + codec, ClockRate: videoRate}}
	if codec == "H264" {
		delimiter := []byte{0, 0, 0, 1, 9}
		data := encodeClip(t, source+":r=30", "-frames:v 30 -c:v libx264 -preset veryfast -tune zerolatency -threads 1 -f h264 -x264-params "+
			strings.Join(append(x264Params, "aud=1"), ":"))
		for _, frame := range bytes.Split(data, delimiter)[1:] {
			c.Frames = append(c.Frames, slices.Concat(delimiter, frame))
		}
		return c
	}
	r := frameio.NewIVFReader(bytes.NewReader(encodeClip(t, source+":r=30", "-frames:v 30 -c:v libvpx -deadline realtime -cpu-used 8 -f ivf")))
	for p, err := r.Read(); err == nil; p, err = r.Read() {
		c.Frames = append(c.Frames, p.Data)
	}
	return c
}

// toneClip encodes a second of a tone as Opus or PCMU.
func toneClip(t *testing.T, codec string, hertz int) *recordingtest.Clip {
	t.Helper()
	c := &recordingtest.Clip{Codec: webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypePCMU, ClockRate: 8000}}
	output := "-ar 8000 -f mulaw"
	if codec == "opus" {
		c.Codec, output = recordingtest.FakeAudio().Codec, "-map 0 -ac 2 -c:a libopus -b:a 64k -vbr off -f data"
	}
	data := encodeClip(t, fmt.Sprintf("sine=f=%d:r=48000:d=1.1", hertz), output)
	c.Frames = slices.Collect(slices.Chunk(data, 160))[2:52] // both have 64 kbit/s
	return c
}

// wire connects a recordingtest.Sender to a track.
type wire struct {
	packets chan *rtp.Packet
	done    <-chan struct{}
	track   *sfu.Track
}

func (w *wire) Packet(p *rtp.Packet) {
	select {
	case w.packets <- p:
	case <-w.done:
	}
}

func (w *wire) Report(ntp uint64, timestamp uint32) { w.track.SenderReport(ntp, timestamp, time.Now()) }

func (w *wire) Read(b []byte) (int, error) {
	select {
	case p := <-w.packets:
		return p.MarshalTo(b)
	case <-w.done:
		return 0, io.EOF
	}
}

func (*wire) WriteRTCP([]rtcp.Packet) error { return nil }

// publish starts a publisher, and returns the function that ends it.
func (s *studio) publish(name string, senders ...*recordingtest.Sender) (leave func()) {
	s.t.Helper()
	claim, err := s.rooms.Publish(testRoom, name, sfu.ClaimConfig{Session: "a." + name})
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	var sending sync.WaitGroup
	epoch := time.Now()
	for i, sender := range senders {
		w := &wire{packets: make(chan *rtp.Packet, 64), done: ctx.Done()}
		extensions := map[uint8]packet.ExtensionKind{recordingtest.ColorID: packet.ExtensionColorSpace}
		w.track, err = claim.AddTrack(sfu.TrackConfig{Kind: sender.Clip.Kind(), Codec: sender.Clip.Codec, SSRC: uint32(i + 1), Extensions: extensions}, w)
		if err = errors.Join(err, claim.Start()); err != nil {
			s.t.Fatal(err)
		}
		sending.Go(func() { sender.Run(ctx, epoch, w) })
	}
	leave = func() {
		claim.Close()
		cancel()
		sending.Wait()
	}
	s.t.Cleanup(leave)
	until(s.t, "true", func() string { return fmt.Sprint(s.offer(name).Live) })
	return leave
}

func send(c *recordingtest.Clip) *recordingtest.Sender { return &recordingtest.Sender{Clip: c} }

// offer returns a live publication, or the zero Offer.
func (s *studio) offer(name string) sfu.Offer {
	s.t.Helper()
	f, err := s.rooms.Follow(testRoom)
	if err != nil {
		s.t.Fatal(err)
	}
	defer f.Close()
	for _, o := range f.Offers() {
		if o.Publication == name {
			return o
		}
	}
	return sfu.Offer{}
}

// viewer decodes the tracks that the mix has when it is created.
type viewer struct {
	t  *testing.T
	mu sync.Mutex

	picture        *image.RGBA
	pictures       int
	audio          []float64 // the last 200 ms
	flashes, beeps []time.Duration
}

func (s *studio) watch() *viewer {
	s.t.Helper()
	until(s.t, "2", func() string { return fmt.Sprint(len(s.offer("mix").Tracks)) })
	tracks := s.offer("mix").Tracks
	v := &viewer{t: s.t, picture: image.NewRGBA(image.Rect(0, 0, 320, 180))}
	var wasWhite, wasLoud bool
	v.decode(tracks[1], "-s 320x180 -fps_mode passthrough -enc_time_base 1:1000 -threads 1 -pix_fmt rgba -f rawvideo", len(v.picture.Pix), func(b []byte, at time.Duration) {
		copy(v.picture.Pix, b)
		v.pictures++
		white := v.colourAt(20, 20) == 'W' && v.colourAt(160, 90) == 'W' && v.colourAt(290, 160) == 'W'
		if white && !wasWhite {
			v.flashes = append(v.flashes, at)
		}
		wasWhite = white
	})
	v.decode(tracks[0], "-ac 1 -f s16be", 2*blockSamples, func(b []byte, at time.Duration) {
		onset := -1
		for i := range blockSamples {
			value := float64(int16(binary.BigEndian.Uint16(b[2*i:]))) / math.MaxInt16
			v.audio = append(v.audio, value)
			if onset < 0 && value > 0.3 {
				onset = i
			}
		}
		if onset >= 0 && !wasLoud {
			v.beeps = append(v.beeps, at+rtptime.Duration(int64(onset), sampleRate))
		}
		v.audio, wasLoud = v.audio[max(0, len(v.audio)-sampleRate/5):], onset >= 0
	})
	return v
}

// decode calls got, with v.mu held, for each decoded frame of a track.
func (v *viewer) decode(track *sfu.Track, output string, frameSize int, got func([]byte, time.Duration)) {
	v.t.Helper()
	r, err := frameio.Tap(track, nil)
	if err != nil {
		v.t.Fatal(err)
	}
	args := slices.Concat([]string{"-v", "error"}, audioInput(), strings.Fields(output+" -flush_packets 1"), []string{ffmpeg.OutputURL(0)})
	p, err := ffmpeg.New(systemFFmpeg, nil).Start(v.t.Context(), ffmpeg.Command{Args: args, Inputs: 1, Outputs: 1})
	if err != nil {
		v.t.Fatal(err)
	}
	times := make(chan time.Duration, 1<<16)
	var pumps sync.WaitGroup
	pumps.Go(func() {
		var w *frameio.MatroskaWriter
		for f, err := r.Read(v.t.Context()); err == nil; f, err = r.Read(v.t.Context()) {
			if w == nil {
				w, _ = frameio.NewMatroskaWriter(p.In[0], *f.Track)
			}
			at := rtptime.Duration(f.Time, int64(track.Offer().Codec.ClockRate))
			times <- at
			_ = w.Write(at.Milliseconds(), f.Key, f.Data) // fails at the end of the test
		}
	})
	pumps.Go(func() {
		for b := make([]byte, frameSize); ; {
			if _, err := io.ReadFull(p.Out[0], b); err != nil {
				return
			}
			v.mu.Lock()
			got(b, <-times)
			v.mu.Unlock()
		}
	})
	v.t.Cleanup(func() {
		r.Close()
		p.Kill()
		pumps.Wait()
		if p.Stderr() != "" {
			v.t.Errorf("the viewer's decoder said: %s", p.Stderr())
		}
	})
}

// colourAt returns the initial of the nearest primary or secondary colour, or '.' for black.
func (v *viewer) colourAt(x, y int) byte {
	c := v.picture.RGBAAt(x, y)
	return ".RGYBMCW"[c.R>>7|c.G>>7<<1|c.B>>7<<2]
}

// describe returns the colours at the centres of 8 by 4 areas, and the tones that sound.
func (v *viewer) describe() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	var text []byte
	for row := range 4 {
		for column := range 8 {
			text = append(text, v.colourAt(20+40*column, 22+45*row))
		}
		text = append(text, ' ')
	}
	tones := []int{}
	for _, hertz := range []int{440, 1000, 2000} {
		var sum complex128
		for i, value := range v.audio {
			sum += cmplx.Rect(value, 2*math.Pi*float64(hertz*i)/sampleRate)
		}
		// ffmpeg's sine has an amplitude of 1/8, and loses 3 dB as stereo.
		if amplitude := 2 * cmplx.Abs(sum) / (sampleRate / 5); amplitude > 0.06 {
			tones = append(tones, hertz)
		} else if amplitude > 0.005 {
			tones = append(tones, -hertz) // neither present nor absent
		}
	}
	return fmt.Sprint(string(text), tones)
}

// gets waits until the mix is as described, and has moved on by a few frames.
func (v *viewer) gets(what, want string) {
	v.t.Helper()
	count := func() int {
		v.mu.Lock()
		defer v.mu.Unlock()
		return v.pictures
	}
	began, before := time.Now(), count()
	until(v.t, "true", func() string { return fmt.Sprint(count() > before+5) })
	until(v.t, want, v.describe)
	v.t.Logf("%s: after %v", what, time.Since(began).Round(time.Millisecond))
	v.save(what)
}

// save keeps the picture in the folder SLUICE_SHOTS, if that is set.
func (v *viewer) save(name string) {
	v.t.Helper()
	if dir := os.Getenv("SLUICE_SHOTS"); dir != "" {
		v.mu.Lock()
		defer v.mu.Unlock()
		var b bytes.Buffer
		if err := errors.Join(png.Encode(&b, v.picture), os.WriteFile(filepath.Join(dir, "mix "+name+".png"), b.Bytes(), 0o600)); err != nil {
			v.t.Error(err)
		}
	}
}
