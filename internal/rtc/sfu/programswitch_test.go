package sfu

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// Each of many program switches happens promptly, at a requested keyframe.
func TestProgramSwitch(t *testing.T) {
	withMixer(t, func(m *mixer) {
		t := m.t
		const switches = 400
		for i, c := range m.all { // give the encoders different delays
			c.encodeDelay = time.Duration(1+300*i) * time.Millisecond
		}
		m.run(time.Second)
		want := []string{"a"}
		for i := range switches {
			to := m.all[(i+1)%3]
			m.program(to.name)
			m.run(200 * time.Millisecond)
			want = append(want, to.name)
		}
		got := m.check()
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("got %d, %q; want %d", len(got), got, len(want))
		}
		for _, c := range m.all {
			if n := plis(c.src); n < switches/3 || n > switches/3+3 {
				t.Errorf("%s was asked for %d keyframes, want %d", c.name, n, switches/3)
			}
		}
	}, "a", "b", "c")
}

// If the program changes faster than keyframes arrive, the viewer gets only the last
// one.
func TestProgramSwitchFasterThanKeyframes(t *testing.T) {
	withMixer(t, func(m *mixer) {
		t := m.t
		m.run(time.Second)
		for _, c := range m.all {
			c.responsive = false
		}
		for _, name := range []string{"b", "c", "a", "c", "b"} {
			m.program(name)
			m.run(80 * time.Millisecond)
		}
		for _, c := range m.all {
			c.keys = 1
		}
		m.run(time.Second)
		m.program("c")
		m.program("b") // back to the current publication
		m.run(time.Second)
		if got := fmt.Sprint(m.check()); got != "[a b]" {
			t.Errorf("got %s", got)
		}
	}, "a", "b", "c")
}

// If the publisher ignores keyframe requests, the old program continues until its next
// keyframe.
func TestProgramSwitchWaitsForKeyframe(t *testing.T) {
	withMixer(t, func(m *mixer) {
		t := m.t
		b := m.all[1]
		b.responsive = false
		m.run(2 * time.Second)
		b.keys = 1 // every two seconds
		m.run(time.Second)
		m.program("b")
		m.run(time.Second)
		if got := fmt.Sprint(m.check()); got != "[a]" {
			t.Errorf("got %s before the keyframe", got)
		}
		b.keys = 1
		m.run(80 * time.Millisecond)
		if got := fmt.Sprint(m.check()); got != "[a b]" {
			t.Errorf("got %s after it", got)
		}
	}, "a", "b")
}

// If no keyframe arrives in time, the viewer gets the cached GOP.
func TestProgramSwitchTimeout(t *testing.T) {
	withMixer(t, func(m *mixer) {
		t := m.t
		b := m.all[1]
		b.responsive = false
		m.run(2 * time.Second)
		b.keys = 1
		m.run(time.Second)
		before := len(m.wire.packets())
		m.program("b")
		m.run(2*time.Second + 400*time.Millisecond)
		during := m.wire.packets()[before:]
		if got := fmt.Sprint(m.check()); got != "[a]" || len(during) < 3*59 {
			t.Errorf("got %s, %d packets in 2.4 s", got, len(during))
		}
		m.run(time.Second)
		shown := m.check()
		if fmt.Sprint(shown) != "[a b]" {
			t.Errorf("got %s after the timeout", shown)
		}
		live := m.wire.packets()
		if newest := live[len(live)-1]; newest.SSRC == 2 && b.seq < 75*2 || len(live) < 3*25*6 {
			t.Errorf("got %d packets in 6.4 s", len(live))
		}
	}, "a", "b")
}

// The old program continues until the new one has sent its first keyframe.
func TestProgramSwitchWaitsForFirstKeyframe(t *testing.T) {
	withMixer(t, func(m *mixer) {
		t := m.t
		m.run(time.Second)
		b := m.add("b", vp8)
		m.run(40 * time.Millisecond)
		m.program("b")
		m.run(2 * maxSwitchWait)
		if got := fmt.Sprint(m.check()); got != "[a]" {
			t.Errorf("got %s", got)
		}
		if n := plis(b.src); n < 5 {
			t.Errorf("asked for a keyframe %d times in 10 s", n)
		}
		b.keys = 1
		m.run(80 * time.Millisecond)
		if got := fmt.Sprint(m.check()); got != "[a b]" {
			t.Errorf("got %s after its keyframe", got)
		}
	}, "a")
}

// A switch does not wait for video that the viewer cannot decode. The audio switches,
// and the problem is counted and diagnosed.
func TestProgramSwitchToUnsupportedCodec(t *testing.T) {
	withMixer(t, func(m *mixer) {
		t := m.t
		m.add("b", h264)
		m.run(time.Second)
		m.program("b")
		m.run(100 * time.Millisecond)
		if got := fmt.Sprint(m.check()); got != "[a b]" {
			t.Errorf("got %s", got)
		}
		packets := m.wire.packets()
		if last := packets[len(packets)-1]; last.SSRC != 1 {
			t.Error("video that the viewer cannot decode was sent")
		}
		if got := m.sub.Diagnose(time.Now()); got != CodecRefused || m.rs.Stats().Unplayable != 1 {
			t.Errorf("got %q, %d counted", got, m.rs.Stats().Unplayable)
		}
		m.program("a")
		m.run(200 * time.Millisecond)
		if got := fmt.Sprint(m.check()); got != "[a b a]" {
			t.Errorf("got %s after switching back", got)
		}
	}, "a")
}

// Switches to and from an audio-only publication are immediate.
func TestProgramSwitchToAudioOnly(t *testing.T) {
	withMixer(t, func(m *mixer) {
		t := m.t
		b := m.add("b", vp8)
		b.src.close()
		m.run(time.Second)
		for range 2 {
			m.program("b")
			m.run(100 * time.Millisecond)
			m.program("a")
			m.run(100 * time.Millisecond)
		}
		if got := fmt.Sprint(m.check()); got != "[a b a b a]" {
			t.Errorf("got %s", got)
		}
	}, "a")
}

// A thousand viewers switch with one keyframe request, and none switches before the
// keyframe.
func TestProgramSwitchManyViewers(t *testing.T) {
	withMixer(t, func(m *mixer) {
		t := m.t
		const viewers = 1000
		var all []*viewer
		for range viewers {
			_, v := play(subscribe(t, m.rs, "r"))
			all = append(all, v)
		}
		m.run(time.Second)
		a, b := m.all[0], m.all[1]
		before := plis(b.src)
		m.program("b")
		synctest.Wait()
		for _, v := range all {
			if v.from() != a.track {
				t.Fatal("switched before the keyframe")
			}
		}
		m.run(2 * time.Second)
		for _, v := range all {
			if packets := v.packets(); v.from() != b.track || !packets[0].Key || v.binds != 2 {
				t.Fatalf("switched: %v, bound %d times", v.from() == b.track, v.binds)
			}
		}
		if n := plis(b.src) - before; n != 1 {
			t.Errorf("%d keyframe requests, want 1", n)
		}
	}, "a", "b")
}

// While the selected program is offline, its viewers wait for it.
func TestProgramSwitchHasNoFallback(t *testing.T) {
	withMixer(t, func(m *mixer) {
		m.run(time.Second)
		m.program("absent")
		m.wantProgram("after a cut to an absent publication", "")
		m.run(200 * time.Millisecond)
		m.program("guest")
		m.run(200 * time.Millisecond)
		m.all[0].leave()
		m.all = m.all[1:]
		m.wantProgram("after it left", "")
		m.run(200 * time.Millisecond)
		m.addLive("guest", true)
		m.run(200 * time.Millisecond)
		m.wantProgram("after it returned", "guest")
		m.wantReceived("throughout", "[guest]", "[guest]")
	}, "guest", "main")
}

// The old program continues while the new one has just been taken over and has no
// video.
func TestProgramSwitchDuringTakeover(t *testing.T) {
	withMixer(t, func(m *mixer) {
		t := m.t
		m.run(time.Second)
		next := m.add("b", vp8)
		m.all = m.all[:1]
		m.program("b")
		m.run(handoverTimeout - time.Second)
		if got := fmt.Sprint(m.check()); got != "[a]" {
			t.Errorf("got %s", got)
		}
		m.all = append(m.all, next)
		m.run(time.Second)
		if got := fmt.Sprint(m.check()); got != "[a]" {
			t.Errorf("got %s before a keyframe", got)
		}
		next.keys = 1
		m.run(80 * time.Millisecond)
		if got := fmt.Sprint(m.check()); got != "[a b]" {
			t.Errorf("got %s", got)
		}
	}, "a", "b")
}

// A switch to a simulcast starts at its best layer, which is reported only once the
// viewer receives it.
func TestProgramSwitchToSimulcast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var events []string
		rs := newRooms(t, Config{OnEvent: func(e Event) {
			if e.Type == LayerChanged {
				events = append(events, e.Publication+" "+e.RID+" to "+e.Session)
			}
		}})
		if _, err := rs.Create("r", Settings{Program: "guest"}); err != nil {
			t.Fatal(err)
		}
		guest := live(t, rs, "r", "guest", ClaimConfig{})
		s, err := rs.Subscribe("r", "", SubscriptionConfig{Session: "v", LayersChanged: func() {}})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		_, v := play(s)
		p := publishLayers(t, rs, threeSizes, "a", "b", "c")
		p.run(time.Second, "a", "b", "c")
		guest.src.write(datagram(101, 4000, vp8Delta))
		guest.src.sync()
		if _, err := rs.Update("r", Settings{Program: "main"}); err != nil {
			t.Fatal(err)
		}
		p.key("a")
		if v.from() != guest.track {
			t.Error("switched before the best layer has a keyframe")
		}
		if layers, rid := s.Layers(); len(layers) != 3 || rid != "" {
			t.Errorf("got %d layers with %q selected, want 3 and none", len(layers), rid)
		}
		p.key("b")
		p.want(v, "b")
		p.run(2*time.Second, "a", "b", "c")
		if err := s.Select(Selection{RID: "c"}); err != nil {
			t.Fatal(err)
		}
		p.key("c")
		p.want(v, "c")
		p.run(2*time.Second, "a", "b", "c")
		if got := fmt.Sprint(events); got != "[main b to v main c to v]" {
			t.Errorf("got events %s", got)
		}
	})
}

// If the current video has stalled, the viewer switches to the cached GOP immediately.
func TestProgramSwitchFromStalledVideo(t *testing.T) {
	withMixer(t, func(m *mixer) {
		t := m.t
		m.all[1].responsive = false
		m.run(500 * time.Millisecond)
		m.all = m.all[1:] // the first publisher stops sending
		m.run(2 * layerTimeout)
		m.program("b")
		m.run(40 * time.Millisecond)
		packets := m.wire.packets()
		if name, _ := origin(packets[len(packets)-1]); name != "b" {
			t.Errorf("got packets of %s, want b", name)
		}
	}, "a", "b")
}

// A switch to muted video is immediate, and the video starts when it is unmuted.
func TestProgramSwitchToMuted(t *testing.T) {
	withMixer(t, func(m *mixer) {
		t := m.t
		m.run(time.Second)
		if _, err := m.rs.Mute("r", "b", Muted{Video: true}); err != nil {
			t.Fatal(err)
		}
		m.program("b")
		before := len(m.wire.packets())
		m.run(time.Second)
		for _, p := range m.wire.packets()[before:] {
			if name, _ := origin(p); name != "b" || p.SSRC != 1 {
				t.Fatalf("got a packet of %s, stream %d", name, p.SSRC)
			}
		}
		if _, err := m.rs.Mute("r", "b", Muted{}); err != nil {
			t.Fatal(err)
		}
		before = len(m.wire.packets())
		m.run(200 * time.Millisecond)
		videoPackets := 0
		for _, p := range m.wire.packets()[before:] {
			_, key := origin(p)
			if videoPackets == 0 && p.SSRC == 2 && !key {
				t.Error("the video does not start with a keyframe")
			}
			if p.SSRC == 2 {
				videoPackets++
			}
		}
		if videoPackets == 0 {
			t.Error("got no video")
		}
	}, "a", "b")
}

// A layer selection survives a program switch that waits longer than the selection
// timeout.
func TestProgramSwitchKeepsSelection(t *testing.T) {
	withSimulcast(t, func(p *simulcast) {
		t := p.t
		p.run(time.Second, "a", "b", "c")
		s := subscribe(t, p.rs, "r")
		_, v := play(s)
		if err := s.Select(Selection{RID: "a"}); err != nil {
			t.Fatal(err)
		}
		p.key("a")
		p.want(v, "a")
		guest := publish(t, p.rs, "r", "guest", ClaimConfig{})
		if err := guest.Start(); err != nil {
			t.Fatal(err)
		}
		guest.src.write(datagram(1, 0, vp8Delta))
		guest.src.sync()
		for _, program := range []string{"guest", "main"} {
			if _, err := p.rs.Update("r", Settings{Program: program}); err != nil {
				t.Fatal(err)
			}
			p.run(maxSelectWait+time.Second, "a", "b", "c")
			p.want(v, "a")
		}
		if s.selection.RID != "a" {
			t.Errorf("the selection is %+v", s.selection)
		}
	})
}

// If the current video is muted, the audio switches without waiting for a keyframe.
func TestProgramSwitchFromMuted(t *testing.T) {
	withMixer(t, func(m *mixer) {
		t := m.t
		m.all[1].responsive = false
		m.run(time.Second)
		if _, err := m.rs.Mute("r", "a", Muted{Video: true}); err != nil {
			t.Fatal(err)
		}
		m.run(200 * time.Millisecond)
		m.program("b")
		before := len(m.wire.packets())
		m.run(200 * time.Millisecond)
		for _, p := range m.wire.packets()[before:] {
			if name, _ := origin(p); name != "b" {
				t.Fatalf("got a packet of %s on stream %d, want b", name, p.SSRC)
			}
		}
		if len(m.wire.packets()) == before {
			t.Error("got no packets")
		}
	}, "a", "b")
}

// If the current publication goes silent while a switch waits for video, the viewer
// gets the new audio.
func TestProgramSwitchFromSilentPublisher(t *testing.T) {
	withMixer(t, func(m *mixer) {
		t := m.t
		m.run(time.Second)
		m.add("b", vp8)
		m.run(40 * time.Millisecond)
		m.program("b")
		m.run(maxSwitchWait + time.Second)
		if got := fmt.Sprint(m.check()); got != "[a]" {
			t.Errorf("got %s", got)
		}
		m.all = m.all[1:] // the first publisher stops sending
		m.run(3 * layerTimeout)
		packets := m.wire.packets()
		if name, _ := origin(packets[len(packets)-1]); name != "b" {
			t.Errorf("got packets of %s, want b", name)
		}
	}, "a")
}

// A pending switch counts as demand, so that a publisher that paused its video resumes
// it.
func TestProgramSwitchCountsAsDemand(t *testing.T) {
	withMixer(t, func(m *mixer) {
		m.run(time.Second)
		m.program("b")
		for _, c := range m.all {
			if _, needed := c.Demand(); needed != (c.name != "c") {
				m.t.Errorf("%s is needed: %v", c.name, needed)
			}
		}
	}, "a", "b", "c")
}
