package sfu

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/test/testlog"
)

// encoder is a live H264 publisher that sends the frames of a clip at 25 fps.
type encoder struct {
	*publisher
	t            *testing.T
	seq          uint16
	timestamp    uint32
	responsive   bool // answers keyframe requests
	lossInterval int  // one in this many packets is lost; 0 for no loss
	answered     int
}

func encode(t *testing.T, rs *Rooms, responsive bool) *encoder {
	t.Helper()
	codec := h264
	codec.SDPFmtpLine = "profile-level-id=64001f;packetization-mode=1"
	e := encodeAs(t, rs, codec)
	e.responsive = responsive
	return e
}

func encodeAs(t *testing.T, rs *Rooms, codec webrtc.RTPCodecCapability) *encoder {
	t.Helper()
	e := &encoder{publisher: &publisher{src: newSource(t), ended: make(chan EndReason, 1)}, t: t}
	var err error
	e.Claim, err = rs.Publish("r", "", ClaimConfig{Video: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	if err := e.Start(); err != nil {
		t.Fatal(err)
	}
	e.track, err = e.AddTrack(TrackConfig{Kind: "video", Codec: codec, SSRC: 7}, e.src)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// clipFrame holds the payloads that share one timestamp.
type clipFrame struct {
	payloads [][]byte
	key      bool
}

func readClip(t *testing.T, clip string) (all []clipFrame) {
	t.Helper()
	var next clipFrame
	for _, nal := range readNALs(t, clip) {
		kind := nal[0] & 0x1f
		if kind == 7 || kind == 8 {
			next.payloads = append(next.payloads, nal) // each in a packet of its own
			continue
		}
		next.payloads = append(next.payloads, payloads(nal)...)
		if kind == 1 || kind == 5 {
			next.key = kind == 5
			all = append(all, next)
			next = clipFrame{}
		}
	}
	return all
}

func (e *encoder) send(p clipFrame) {
	e.timestamp += 3600
	for _, payload := range p.payloads {
		e.seq++
		if e.lossInterval > 0 && int(e.seq)%e.lossInterval == 0 {
			e.seq++
		}
		e.src.write(datagram(e.seq, e.timestamp, payload))
	}
	e.src.sync()
}

// run sends frames for the duration d. With keysOnRequest it skips the clip's
// keyframes, except the very first and, if the encoder is responsive, requested ones.
func (e *encoder) run(d time.Duration, clip []clipFrame, keysOnRequest bool) {
	for n, end := 0, time.Now().Add(d); time.Now().Before(end); n++ {
		time.Sleep(40 * time.Millisecond)
		p := clip[n%len(clip)]
		if keysOnRequest {
			p = clip[1+n%(len(clip)-1)]
			if requests := e.requests(); requests > e.answered && e.responsive || e.seq == 0 {
				e.answered = requests
				p = clip[0]
			}
		}
		e.send(p)
		synctest.Wait()
		e.Diagnose(time.Now())
	}
}

func (e *encoder) requests() (n int) {
	for _, packet := range e.src.sent() {
		if _, ok := packet.(*rtcp.PictureLossIndication); ok {
			n++
		}
	}
	return n
}

func wantTrouble(t *testing.T, what string, got, want Trouble) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

// Video is withheld while it has B-frames, and viewers are diagnosed with the reason.
func TestBFramesAreWithheld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		e := encode(t, rs, false)
		plain, b := readClip(t, "gop300.h264"), readClip(t, "bframes.h264")
		e.run(time.Second, plain[:60], false)
		s, err := rs.Subscribe("r", "", SubscriptionConfig{})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		_, v := play(s)
		wantTrouble(t, "a stream without B-frames", s.Diagnose(time.Now()), "")
		if !v.bound() {
			t.Fatal("the viewer is not bound")
		}
		e.run(time.Second, b, false)
		wantTrouble(t, "publisher", e.Diagnose(time.Now()), BFrames)
		wantTrouble(t, "viewer", s.Diagnose(time.Now()), BFrames)
		if v.bound() {
			t.Error("the viewer still gets the video")
		}
		e.run(recurrenceWindow+2*time.Second, plain[:60], false)
		wantTrouble(t, "publisher after B-frames stop", e.Diagnose(time.Now()), "")
		wantTrouble(t, "viewer after B-frames stop", s.Diagnose(time.Now()), "")
		if !v.bound() {
			t.Error("the viewer does not get the video back")
		}
	})
}

// This encoder never retransmits, so its viewers see its loss, although their own links are good.
func TestPoorLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		e := encode(t, rs, false)
		clip := readClip(t, "gop300.h264")[:60]
		e.run(3*time.Second, clip, false)
		s, err := rs.Subscribe("r", "", SubscriptionConfig{})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		play(s)
		for _, tt := range []struct {
			lossInterval int
			want, viewer Trouble
		}{{0, "", ""}, {100, Lossy, Lossy}, {10, PoorLink, Lossy}, {0, Lossy, Lossy}, {0, "", ""}} {
			e.lossInterval = tt.lossInterval
			e.run(12*time.Second, clip, false)
			wantTrouble(t, "publisher", e.Diagnose(time.Now()), tt.want)
			wantTrouble(t, "viewer", s.Diagnose(time.Now()), tt.viewer)
		}
	})
}

// If only small packets arrive, PathMTU takes precedence over the symptoms that it
// causes.
func TestPathMTU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := encode(t, newRooms(t, Config{}), false)
		clip := readClip(t, "gop300.h264")[:60]
		e.run(3*time.Second, clip, false)
		wantTrouble(t, "with all packets", e.Diagnose(time.Now()), "")
		e.lossInterval = 2
		e.run(5*time.Second, clip, false)
		wantTrouble(t, "50% loss, only small packets", e.Diagnose(time.Now()), PathMTU)
		large := append(append([]byte(nil), clip[1].payloads[0]...), make([]byte, smallPacketSize)...)
		for i := range clip {
			clip[i].payloads = append(clip[i].payloads, large)
		}
		e.run(2*time.Second, clip, false)
		wantTrouble(t, "50% loss, with large packets", e.Diagnose(time.Now()), PoorLink)
	})
}

// Two reordered frames count only if they are close together.
func TestOldReorderingIsIgnored(t *testing.T) {
	var track Track
	now := time.Unix(1000, 0)
	for _, tt := range []struct {
		after time.Duration // since the previous one
		want  bool
	}{{0, false}, {recurrenceWindow, false}, {time.Hour, false}, {recurrenceWindow - time.Second, true}} {
		now = now.Add(tt.after)
		track.diagnostics.reordered.record(now)
		if track.startsReordering() != tt.want || track.diagnostics.reordered.active(now) != tt.want {
			t.Errorf("%v after the previous frame: got %t and %t, want %t", tt.after, track.startsReordering(), track.diagnostics.reordered.active(now), tt.want)
		}
	}
}

// A lack of keyframes is a problem only if the publisher ignores requests.
func TestMissingKeyframes(t *testing.T) {
	for _, tt := range []struct {
		name       string
		responsive bool
		want       Trouble
	}{{"answers requests", true, ""}, {"ignores requests", false, NoKeyframe}} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := encode(t, newRooms(t, Config{}), tt.responsive)
				clip := readClip(t, "gop300.h264")
				e.run(keyframeTimeout-100*time.Millisecond, clip, true)
				wantTrouble(t, "before", e.Diagnose(time.Now()), "")
				e.run(slowResponseTime, clip, true)
				wantTrouble(t, "after", e.Diagnose(time.Now()), tt.want)
				e.run(time.Minute, clip, true)
				wantTrouble(t, "long after", e.Diagnose(time.Now()), tt.want)
				if n := e.requests(); tt.responsive && n > 2 {
					t.Errorf("got %d requests to a responsive publisher, want at most 2", n)
				}
				e.send(clip[0])
				wantTrouble(t, "with a keyframe", e.Diagnose(time.Now()), "")
			})
		})
	}
}

func TestSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		e := encode(t, rs, true)
		clip := readClip(t, "gop300.h264")
		wantTrouble(t, "just connected", e.Diagnose(time.Now()), "")
		time.Sleep(silenceTimeout)
		wantTrouble(t, "no packets", e.Diagnose(time.Now()), NoRTP)
		e.run(time.Second, clip, false)
		wantTrouble(t, "sending", e.Diagnose(time.Now()), "")
		s, err := rs.Subscribe("r", "", SubscriptionConfig{})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		play(s)
		time.Sleep(3 * time.Second)
		wantTrouble(t, "a pause", e.Diagnose(time.Now()), "")
		time.Sleep(time.Second)
		wantTrouble(t, "stopped sending", e.Diagnose(time.Now()), Silent)
		wantTrouble(t, "viewer", s.Diagnose(time.Now()), Silent)
		e.leave()
		time.Sleep(time.Second)
		wantTrouble(t, "viewer, a moment later", s.Diagnose(time.Now()), "")
		time.Sleep(idleTimeout)
		wantTrouble(t, "viewer, later", s.Diagnose(time.Now()), NotLive)
		wantTrouble(t, "closed publisher", e.Diagnose(time.Now()), "")
	})
}

// An audio-only publisher is diagnosed with NoVideo only if it announced video.
func TestAudioOnly(t *testing.T) {
	for _, tt := range []struct {
		announced bool
		want      Trouble
	}{{true, NoVideo}, {false, ""}} {
		synctest.Test(t, func(t *testing.T) {
			rs := newRooms(t, Config{})
			c, err := rs.Publish("r", "", ClaimConfig{Video: tt.announced})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if err := c.Start(); err != nil {
				t.Fatal(err)
			}
			src := newSource(t)
			if _, err := c.AddTrack(TrackConfig{Kind: "audio", Codec: opus, SSRC: 9}, src); err != nil {
				t.Fatal(err)
			}
			for n := range 30 {
				wantTrouble(t, "before", c.Diagnose(time.Now()), "")
				time.Sleep(400 * time.Millisecond) // discontinuous transmission
				src.write(datagram(uint16(n), uint32(n)*19200, []byte{0xfc, 1}))
				src.sync()
				if time.Duration(n+1)*400*time.Millisecond >= firstVideoTimeout {
					break
				}
			}
			wantTrouble(t, "after a while", c.Diagnose(time.Now()), tt.want)
		})
	}
}

func TestMissingSenderReportsAreLoggedOnce(t *testing.T) {
	for sendsReports, want := range map[bool]int{false: 1, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			var log testlog.Buffer
			rs := NewRooms(Config{}, slog.New(slog.NewTextHandler(&log, nil)))
			t.Cleanup(rs.Close)
			e, microphone, clip := encode(t, rs, false), newSource(t), readClip(t, "gop300.h264")
			sound, err := e.AddTrack(TrackConfig{Kind: "audio", Codec: opus, SSRC: 8}, microphone)
			if err != nil {
				t.Fatal(err)
			}
			for second := range uint32(30) {
				e.run(time.Second, clip, false)
				microphone.write(datagram(uint16(second), second*audioRate, []byte{0xfc, 1}))
				microphone.sync()
				if sendsReports && second == 10 {
					sound.SenderReport(1<<62, second*audioRate, time.Now())
					e.track.SenderReport(1<<62, e.timestamp, time.Now())
				}
			}
			if got := log.Count("sender reports"); got != want {
				t.Errorf("with reports %t: got %d warnings, want %d", sendsReports, got, want)
			}
		})
	}
}
