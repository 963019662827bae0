package relay

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Audio that lags its video has the same offset to it on every node.
func TestClocksAreTheSame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPipeCluster(t, "a", "b", "c")
		p := publish(t, c.at("a"), "main", "s1")
		const late = 150 * time.Millisecond
		start := time.Now()
		frame := func(n int) {
			time.Sleep(time.Until(start.Add(time.Duration(n) * 20 * time.Millisecond)))
			p.tracks[0].write(datagram(uint16(n), uint32(n*960), true, []byte("sound")))
			p.tracks[1].write(datagram(uint16(n), uint32(n*1800), true, vp8Frame(n%50 == 0, 160, 90)))
		}
		tracks := func(name string) map[string]*sfu.Track {
			f, err := c.at(name).rooms.Follow("room")
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			list := make(map[string]*sfu.Track)
			for _, tr := range f.Offers()[0].Tracks {
				list[tr.Offer().Kind] = tr
			}
			return list
		}
		for i, tr := range p.sfuTracks { // before the first packet, because later reports are applied gradually
			rate, lag := 48000.0, late
			if i == 1 {
				rate, lag = 90000, 0
			}
			now := time.Now()
			tr.SenderReport(1<<40+uint64(now.Sub(start).Seconds()*(1<<32)), uint32(int64((now.Sub(start)-lag).Seconds()*rate)), now)
		}
		for n := range 40 { // the first keyframe is 0.8 s old
			frame(n)
		}
		ready(t, c.pull("b", "a"))
		ready(t, c.pull("c", "b"))
		for n := 40; n < 60; n++ {
			frame(n)
		}
		now := time.Now()
		behind := func(name, kind string, rate float64) time.Duration {
			want, ok := tracks("a")[kind].Clock(now)
			got, here := tracks(name)[kind].Clock(now)
			if !ok || !here {
				t.Errorf("%s at %s has no clock", kind, name)
			}
			return time.Duration(float64(int32(want-got)) / rate * float64(time.Second))
		}
		for _, name := range []string{"b", "c"} {
			audio, video := behind(name, "audio", 48000), behind(name, "video", 90000)
			// Both lag by the transit time.
			if apart := (audio - video).Abs(); apart > 5*time.Millisecond || audio < -time.Millisecond || audio > 200*time.Millisecond {
				t.Errorf("at %s audio is %v behind and video %v, want the same small lag", name, audio, video)
			}
		}
	})
}

// The video is announced with the audio, before it has a clock. Without one, the other node would place
// its first frames by their arrival.
func TestClockPrecedesTheFirstPacket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPipeCluster(t, "a", "b", "c")
		p := publish(t, c.at("a"), "main", "s1")
		c.pull("b", "a")
		synctest.Wait()
		c.pull("c", "b")
		time.Sleep(clockInterval / 4)
		p.tracks[0].write(datagram(0, 0, true, []byte("sound")))
		synctest.Wait()
		p.tracks[1].write(datagram(0, 0, true, vp8Frame(true, 160, 90)))
		time.Sleep(clockInterval / 4)
		for _, name := range []string{"b", "c"} {
			f, err := c.at(name).rooms.Follow("room")
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			tracks := f.Offers()[0].Tracks
			if len(tracks) != len(p.tracks) {
				t.Fatalf("%s has %d tracks, want %d", name, len(tracks), len(p.tracks))
			}
			for _, tr := range tracks {
				if _, reported, ok := tr.Moment(time.Now()); !ok || !reported {
					t.Errorf("%s at %s: has packets %t, has the source's clock %t, want both", tr.Offer().Kind, name, ok, reported)
				}
			}
		}
	})
}
