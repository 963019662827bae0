package rtc

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const frameInterval = 20 * time.Millisecond

var (
	opus = &bridge.Format{Codec: frames.Opus, Rate: 48000, Channels: 2}
	pcmu = &bridge.Format{Codec: frames.PCMU, Rate: 8000, Channels: 1}
	h264 = &bridge.Format{Video: true, Codec: frames.H264}
	vp8  = &bridge.Format{Video: true, Codec: frames.VP8}
)

// newFrame returns frame n of a track, with valid headers. numberOf recovers n.
func newFrame(format *bridge.Format, n int, key bool) bridge.Frame {
	header, pairs := "\xfc\x00", 79
	switch format.Codec {
	case frames.VP8:
		header, pairs = map[bool]string{true: "\x00\x00\x00\x9d\x01\x2a\xa0\x00\x5a\x00", false: "\x01\x00\x00"}[key], 1500
	case frames.H264:
		const sets = "\x00\x00\x00\x08\x67\x42\xe0\x1f\xda\x0a\x36\x40\x00\x00\x00\x04\x68\xce\x3c\x80"
		header, pairs = map[bool]string{true: sets + "\x00\x00\x0b\xba\x65\x88", false: "\x00\x00\x0b\xba\x41\x9a"}[key], 1500
	}
	data := slices.Concat([]byte(header), bytes.Repeat([]byte{0x80 | byte(n>>7), 0x80 | byte(n)}, pairs))
	at := 100*time.Hour + time.Duration(n)*frameInterval
	return bridge.Frame{Format: format, PTS: at, DTS: at, Key: key, Data: data}
}

func numberOf(f bridge.Frame) int {
	return int(f.Data[len(f.Data)-2]&0x7f)<<7 | int(f.Data[len(f.Data)-1]&0x7f)
}

// publish pushes until the test ends or Write fails. Video is written 200 ms later than its
// audio, and has keyframes only on request.
func (s *server) publish(t *testing.T, audio, video *bridge.Format) bridge.Writer {
	t.Helper()
	setup, cancel := context.WithCancel(t.Context())
	defer cancel()
	w := must(Push(setup, newDialer(t, "127.0.0.1"), remote(s.url+"/whip"), audio, video))
	requests := w.(interface{ KeyframeRequests() <-chan struct{} }).KeyframeRequests()
	var encoder sync.WaitGroup
	encoder.Go(func() {
		for n, tick := 0, time.Tick(frameInterval); ; n++ {
			key := n == 0
			select {
			case <-requests:
				key = true
			default:
			}
			if audio != nil && w.Write(newFrame(audio, n+10, true)) != nil || video != nil && w.Write(newFrame(video, n, key)) != nil {
				return
			}
			<-tick
		}
	})
	t.Cleanup(func() {
		w.Close()
		encoder.Wait()
	})
	testwait.Eventually(t, "the room to be live", func() bool {
		info, err := s.rooms.Info("demo")
		return err == nil && info.Live
	})
	return w
}

func pull(t *testing.T, address string) bridge.Reader {
	t.Helper()
	setup, cancel := context.WithCancel(t.Context())
	defer cancel()
	r := must(Pull(setup, newDialer(t, "127.0.0.1"), remote(address)))
	t.Cleanup(func() { r.Close() })
	return r
}

// read returns the next count frames by codec, and checks their data and order.
func read(t *testing.T, r bridge.Reader, count int) map[string][]bridge.Frame {
	t.Helper()
	got := map[string][]bridge.Frame{}
	for range count {
		f, err := r.Read()
		if err != nil {
			t.Fatal(err)
		}
		track := got[f.Format.Codec]
		if !bytes.Equal(f.Data, newFrame(f.Format, numberOf(f), f.Key).Data) || len(track) > 0 && f.PTS <= track[len(track)-1].PTS {
			t.Fatalf("%s frame %d at %v is damaged or out of order", f.Format.Codec, numberOf(f), f.PTS)
		}
		got[f.Format.Codec] = append(track, f)
	}
	return got
}

func isKey(f bridge.Frame) bool { return f.Key }

func TestLoopback(t *testing.T) {
	s := newServer(t)
	w, r := s.publish(t, nil, h264), pull(t, s.url+"/whep")
	read(t, r, 5)
	r.Close()
	w.Close()
	if _, err := r.Read(); !errors.Is(err, net.ErrClosed) || !errors.Is(w.Write(newFrame(h264, 0, true)), net.ErrClosed) {
		t.Errorf("got %v, want net.ErrClosed from Read and Write", err)
	}
}

func TestIncompleteFramesAreMetered(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		s := newServer(t)
		s.publish(t, nil, h264)
		r := pull(t, s.url+"/whep")
		held, most := 0, 0
		r.Meter(func(change int) { held += change; most = max(most, held) })
		if size := len(read(t, r, 50)[frames.H264][0].Data); most < size/2 || most > 3*size {
			t.Errorf("got at most %d bytes, want about one frame of %d", most, size)
		}
	})
}

func TestTracksShareAClock(t *testing.T) {
	for audio, video := range map[*bridge.Format]*bridge.Format{opus: h264, pcmu: vp8} {
		sim.Run(t, func(t *testing.T) {
			s := newServer(t)
			s.publish(t, audio, video)
			// If the SFU handles the first packet before the first report, it needs 10 s to
			// slew its clock by the video's delay.
			time.Sleep(12 * time.Second)
			r := pull(t, s.url+"/whep")
			read(t, r, 500)
			got := read(t, r, 10)
			a, v := got[audio.Codec][0], got[video.Codec][0]
			if skew := a.PTS - v.PTS - time.Duration(numberOf(a)-numberOf(v))*frameInterval; skew.Abs() > minSkew {
				t.Errorf("%s: got a skew of %v, want at most %v", video.Codec, skew, minSkew)
			}
			if a.Format.Rate != audio.Rate || a.Format.Channels != audio.Channels || a.Format.Video || !v.Format.Video {
				t.Errorf("got %v and %v, want %v and %v", a.Format, v.Format, audio, video)
			}
		})
	}
}

func TestLossAndKeyframes(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		s := newServer(t)
		s.publish(t, nil, h264)
		r := pull(t, s.url+"/whep")
		read(t, r, 100)
		s.host().SetLoss(0.02)
		got := read(t, r, 200)[frames.H264]
		if span := numberOf(got[199]) - numberOf(got[0]); span != 199 || slices.ContainsFunc(got, isKey) {
			t.Errorf("with loss: %d frames are missing, want none and no keyframe", span-199)
		}
		s.host().SetLoss(0)
		r.(bridge.KeyframeRequester).RequestKeyframe()
		if !slices.ContainsFunc(read(t, r, 100)[frames.H264], isKey) {
			t.Error("got no keyframe on request")
		}
		s.host().SetLoss(1)
		time.AfterFunc(4*time.Second, func() { s.host().SetLoss(0) })
		read(t, r, 400)
	})
}

func TestCodecChange(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		s := newServer(t)
		w, r := s.publish(t, opus, h264), pull(t, s.url+"/whep")
		read(t, r, 50)
		if err := w.Write(newFrame(vp8, 0, true)); err == nil {
			t.Error("Write accepted another codec")
		}
		w.Close()
		s.publish(t, pcmu, vp8)
		if got := read(t, r, 200); len(got[frames.PCMU]) == 0 || len(got[frames.VP8]) == 0 {
			t.Errorf("got %d of PCMU and %d of VP8, want both", len(got[frames.PCMU]), len(got[frames.VP8]))
		}
	})
}

func TestEnd(t *testing.T) {
	for name, c := range map[string]struct {
		event       func(*server, bridge.Reader, bridge.Writer)
		read, write error
	}{
		"Close":    {func(_ *server, r bridge.Reader, _ bridge.Writer) { r.Close() }, net.ErrClosed, nil},
		"no media": {func(_ *server, _ bridge.Reader, w bridge.Writer) { w.Close() }, os.ErrDeadlineExceeded, net.ErrClosed},
		"stop":     {func(s *server, _ bridge.Reader, _ bridge.Writer) { s.sessions.Close() }, io.EOF, io.EOF},
		"outage":   {func(s *server, _ bridge.Reader, _ bridge.Writer) { s.host().SetLoss(1) }, os.ErrDeadlineExceeded, os.ErrDeadlineExceeded},
	} {
		sim.Run(t, func(t *testing.T) {
			s := newServer(t)
			w, r := s.publish(t, opus, nil), pull(t, s.url+"/whep")
			time.AfterFunc(time.Second, func() { c.event(s, r, w) })
			var err error
			for err == nil {
				_, err = r.Read()
			}
			time.Sleep(2 * keepAliveInterval)
			if writeErr := w.Write(newFrame(opus, 0, true)); !errors.Is(err, c.read) || !errors.Is(writeErr, c.write) {
				t.Errorf("%s: got %v and %v, want %v and %v", name, err, writeErr, c.read, c.write)
			}
			r.Close()
			w.Close()
			if s.deleted.Load() != 2 || s.tokens.Load() != 4 {
				t.Errorf("%s: got %d DELETEs and %d tokens, want 2 and 4", name, s.deleted.Load(), s.tokens.Load())
			}
		})
	}
}

func TestRetransmissionsAreLimited(t *testing.T) {
	var h history
	packet := must((&rtp.Packet{Payload: []byte("x")}).Marshal())
	h.add(packet)
	if h.take(nil, 1) != nil || h.take(nil, historySize) != nil || !bytes.Equal(h.take(nil, 0), packet) || h.take(nil, 0) != nil {
		t.Error("want one retransmission, of the packet that was sent")
	}
	if n := testing.AllocsPerRun(10, func() { h.add(packet) }); n != 0 {
		t.Errorf("got %v allocations, want the packet's buffer to be reused", n)
	}
}

func TestUnusableFrameIsSkipped(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		s := newServer(t)
		w, large := s.publish(t, opus, nil), newFrame(opus, 0, true)
		large.Data = make([]byte, 1277) // more than a frame of Opus can have
		if err := w.Write(large); err != nil {
			t.Errorf("got %v, want the stream to continue", err)
		}
		read(t, pull(t, s.url+"/whep"), 5)
	})
}

// A node waits for Close when it stops.
func TestCloseWithoutResponse(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		s := newServer(t)
		silent := serve(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		address := s.proxy(t, func(h http.Header, body string) string {
			h.Set("Location", silent)
			return body
		})
		w := must(Push(t.Context(), newDialer(t, "127.0.0.1"), remote(address+"/whip"), opus, nil))
		time.Sleep(time.Second)
		began := time.Now()
		w.Close()
		if time.Since(began) > 500*time.Millisecond {
			t.Errorf("Close took %v, want at most 500 ms", time.Since(began))
		}
		testwait.Within(t, time.Second, "DTLS to end the session", func() bool { return len(s.sessions.List()) == 0 })
	})
}

func TestAlignAcrossWraparound(t *testing.T) {
	const late = 1<<40 - 90000 // after 141 days, a second before the timestamp wraps
	for ahead, want := range map[uint64]time.Duration{0: -time.Second, 1: 0, 3: 2 * time.Second, 60: 0} {
		audio := clock{rate: 48000, report: &rtcp.SenderReport{}}
		video := clock{rate: 90000, report: &rtcp.SenderReport{NTPTime: ahead << 32}}
		audio.advance(0, 0)
		video.advance(late, 0)
		video.alignTo(&audio)
		if got := video.advance(late+900000, 0) - 10*time.Second; got != want {
			t.Errorf("a report %d s later: moved by %v, want %v", ahead, got, want)
		}
	}
}

func FuzzDepacketizer(f *testing.F) {
	f.Add([]byte("\x00\x00\x01\x00audio\n\x03\xff\xff\x01\x65\x88\n\x08\x00\x02\x03\x10\x00\x00\x00\x9d\x01\x2a\xa0\x00\x5a\x00\n\x08\x00\x03\x05\x10\x01"))
	codecs := pulledCodecs()
	f.Fuzz(func(t *testing.T, input []byte) {
		d, now := depacketizer{hold: videoHold}, time.Time{}
		for b := range bytes.SplitSeq(input, []byte("\n")) {
			if len(b) < 4 {
				continue
			}
			h := rtp.Header{SequenceNumber: binary.BigEndian.Uint16(b[1:]), Timestamp: uint32(b[3]>>1) << 25, Marker: b[3]&1 != 0}
			now = now.Add(videoHold / 3)
			if err := d.push(&rtp.Packet{Header: h, Payload: b[4:]}, codecs[int(b[0])%len(codecs)], b[4:], now); err != nil {
				t.Fatal(err)
			}
			for ok := true; ok; {
				_, ok = d.next(now)
			}
		}
	})
}
