package rtc

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// wantSync checks that frames with the same number have the same time.
func wantSync(t *testing.T, audio, video []bridge.Frame) {
	t.Helper()
	if len(audio) == 0 || len(video) == 0 {
		t.Fatalf("got %d frames of audio and %d of video, want both", len(audio), len(video))
	}
	zero := func(f bridge.Frame) time.Duration { return f.PTS - time.Duration(numberOf(f))*frameInterval }
	for _, f := range append(video, audio...) {
		if skew := zero(f) - zero(audio[0]); skew.Abs() > minSkew {
			t.Fatalf("%s frame %d: got a skew of %v, want at most %v", f.Format.Codec, numberOf(f), skew, minSkew)
		}
	}
}

func TestCachedKeyframeIsInSync(t *testing.T) {
	for _, age := range []time.Duration{time.Second, 3 * time.Second, 8 * time.Second, 11 * time.Second} {
		t.Run(fmt.Sprint(age), func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				s := newServer(t)
				w := must(Push(t.Context(), newDialer(t, "127.0.0.1"), remote(s.url+"/whip"), opus, h264))
				var encoder sync.WaitGroup
				defer encoder.Wait()
				defer w.Close()
				encoder.Go(func() {
					for n := 0; w.Write(newFrame(opus, n, true)) == nil && w.Write(newFrame(h264, n, n == 25)) == nil; n++ {
						time.Sleep(frameInterval)
					}
				})
				time.Sleep(25*frameInterval + age)
				got := read(t, pull(t, s.url+"/whep"), 1500)
				wantSync(t, got[opus.Codec], got[h264.Codec])
			})
		})
	}
}

// Other servers send their first reports after the media, or none.
func TestStartWaitsForReports(t *testing.T) {
	const cached, count = 400, 500 // frames
	for name, c := range map[string]struct {
		audio, video, reports int // the frame at which each begins
		first                 time.Duration
	}{
		"together":   {0, 0, 50, time.Second},
		"late audio": {100, 0, 150, 0},
		"late video": {0, 100, 150, 300 * time.Millisecond},
		"no reports": {0, 0, count, 1500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				began := time.Now()
				r := &reader{
					connection: &connection{err: t.Context().Err}, arrivals: make(chan arrival, 4*(cached+count)),
					audio: depacketizer{hold: audioHold, epoch: began}, video: depacketizer{hold: videoHold, epoch: began},
				}
				send := func(to *depacketizer, format *bridge.Format, n int) {
					codec, _ := frameio.Capability(format.Codec)
					timestamp, data := uint32(n)*codec.ClockRate/50, newFrame(format, n, n == 0).Data
					if format.Video {
						data = append([]byte{0x10}, data...) // RFC 7741 section 4.2
					}
					p := &rtp.Packet{Marker: true, SequenceNumber: uint16(n), Timestamp: timestamp, Payload: data}
					r.arrivals <- arrival{track: to, at: time.Now(), packet: p, codec: codec}
					if n >= cached+c.reports {
						r.arrivals <- arrival{track: to, report: &rtcp.SenderReport{NTPTime: rtptime.NTP(time.Now()), RTPTime: timestamp}}
					}
				}
				go func() {
					for n, next := 0, 0; n < count; n++ {
						if n >= c.audio {
							send(&r.audio, opus, cached+n)
						}
						for ; n >= c.video && next <= cached+n; next++ {
							send(&r.video, vp8, next)
						}
						if retry.Sleep(t.Context(), frameInterval) != nil {
							return
						}
					}
				}()
				read(t, r, 1)
				if took := time.Since(began); took != c.first {
					t.Errorf("got the first frame after %v, want %v", took, c.first)
				}
				if a := r.video.assembler; a != nil && a.NeedKeyframe() {
					t.Error("a keyframe would be requested although one has arrived")
				}
				if got := read(t, r, 800); c.reports < count {
					wantSync(t, got[opus.Codec], got[vp8.Codec])
				}
			})
		})
	}
}
