//go:build e2e

package encoders_test

import (
	"sync"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/whep"
)

const maxSyncError = 45 * time.Millisecond

// A clock that is 0.1 % off gains or loses 60 ms in a minute, and 0.9 s in 15 minutes.
func TestClockDrift(t *testing.T) {
	t.Parallel()
	const drift = frameTime / 1000
	for name, tt := range map[string]struct{ interval, stamped time.Duration }{
		"fast":         {frameTime - drift, frameTime},
		"slow":         {frameTime + drift, frameTime},
		"slow samples": {frameTime + drift, frameTime + drift}, // exact timestamps, but a slow sound card
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				r := fixture.StartRoom(t)
				publishWithClock(t, r, tt.interval, tt.stamped)
				time.Sleep(gop * frameTime * 3 / 4)
				length := testwait.Size(time.Minute, 15*time.Minute)
				audio, video := playLikeBrowser(t, r.Node, length)
				compared := 0
				for n, picture := range video.frames {
					sound, ok := audio.frames[n]
					if !ok || picture.arrived.Sub(video.began) < time.Second { // the video catches up
						continue
					}
					compared++
					reported, arrived := audio.captured(sound).Sub(video.captured(picture)), sound.arrived.Sub(picture.arrived)
					if reported.Abs() > maxSyncError || arrived.Abs() > maxSyncError {
						t.Fatalf("frame %d: the sound is %v late by the sender reports and arrives %v late, want at most %v", n, reported, arrived, maxSyncError)
					}
				}
				if want := int((length - 3*time.Second) / frameTime); compared < want {
					t.Errorf("got %d frames of both tracks, want at least %d", compared, want)
				}
			})
		})
	}
}

// publishWithClock sends a frame of each track every interval, with timestamps that advance by stamped.
func publishWithClock(t *testing.T, r fixture.Room, interval, stamped time.Duration) {
	t.Helper()
	w, err := connect(t, r.Node, r.StreamKey().Secret, opus, h264)
	if err != nil {
		t.Fatal(err)
	}
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	sending.Go(func() {
		for n := 0; retry.Sleep(t.Context(), interval) == nil; n++ {
			for _, format := range []*bridge.Format{opus, h264} {
				f := frame(format, n)
				f.PTS, f.DTS = time.Duration(n)*stamped, time.Duration(n)*stamped
				_ = w.Write(f) // the viewer notices
			}
		}
	})
}

// timedTrack is what a viewer has received of a track.
type timedTrack struct {
	rate    time.Duration // of the RTP clock, in Hz
	began   time.Time
	frames  map[int]timedFrame // by number
	reports []timedReport
}

type timedFrame struct {
	timestamp uint32
	arrived   time.Time
}

type timedReport struct {
	*rtcp.SenderReport
	arrived time.Time
}

// captured returns the time of a frame by the last sender report before it, or else by the first.
func (t *timedTrack) captured(f timedFrame) time.Time {
	const ntpEpoch = 2208988800 // seconds from 1900 to 1970
	r := t.reports[0]
	for _, later := range t.reports {
		if later.arrived.After(f.arrived) {
			break
		}
		r = later
	}
	sent := time.Unix(int64(r.NTPTime>>32)-ntpEpoch, int64(uint32(r.NTPTime))*1e9>>32)
	return sent.Add(time.Duration(int32(f.timestamp-r.RTPTime)) * time.Second / t.rate)
}

func (t *timedTrack) readFrames(track *webrtc.TrackRemote) {
	t.began, t.frames = time.Now(), map[int]timedFrame{}
	for {
		p, _, err := track.ReadRTP()
		if err != nil {
			return
		}
		if p.Marker || track.Kind() == webrtc.RTPCodecTypeAudio {
			t.frames[gatewaytest.FrameNumber(p.Payload)] = timedFrame{p.Timestamp, time.Now()}
		}
	}
}

func (t *timedTrack) readReports(receiver *webrtc.RTPReceiver, ssrc uint32) {
	for {
		packets, _, err := receiver.ReadRTCP()
		if err != nil {
			return
		}
		for _, p := range packets {
			if r, ok := p.(*rtcp.SenderReport); ok && r.SSRC == ssrc {
				t.reports = append(t.reports, timedReport{r, time.Now()})
			}
		}
	}
}

// playLikeBrowser plays both tracks for a time, with the playout-delay extension in its offer.
func playLikeBrowser(t *testing.T, n fixture.Node, length time.Duration) (audio, video *timedTrack) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	engine := &webrtc.MediaEngine{}
	must(engine.RegisterDefaultCodecs())
	must(engine.RegisterHeaderExtension(webrtc.RTPHeaderExtensionCapability{URI: "http://www.webrtc.org/experiments/rtp-hdrext/playout-delay"}, webrtc.RTPCodecTypeVideo))
	pc, err := webrtc.NewAPI(webrtc.WithMediaEngine(engine), webrtc.WithSettingEngine(sim.Settings(t))).NewPeerConnection(webrtc.Configuration{})
	must(err)
	audio, video = &timedTrack{rate: 48000}, &timedTrack{rate: 90000}
	tracks := map[webrtc.RTPCodecType]*timedTrack{webrtc.RTPCodecTypeAudio: audio, webrtc.RTPCodecTypeVideo: video}
	var reading sync.WaitGroup
	reading.Add(len(tracks))
	pc.OnTrack(func(track *webrtc.TrackRemote, receiver *webrtc.RTPReceiver) {
		defer reading.Done()
		reading.Go(func() { tracks[track.Kind()].readReports(receiver, uint32(track.SSRC())) })
		tracks[track.Kind()].readFrames(track)
	})
	for _, kind := range []webrtc.RTPCodecType{webrtc.RTPCodecTypeAudio, webrtc.RTPCodecTypeVideo} {
		_, err := pc.AddTransceiverFromKind(kind, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
		must(err)
	}
	_, err = (&whep.Client{URL: n.LocalURL() + "/whep/demo", HTTP: sim.Client(t), Token: viewer}).Play(t.Context(), pc)
	must(err)
	time.Sleep(length)
	must(pc.GracefulClose())
	reading.Wait()
	return audio, video
}
