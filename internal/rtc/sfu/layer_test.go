package sfu

import (
	"encoding/binary"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

// simulcast is a publisher of several layers, each with its own sequence numbers. It
// sends single-packet frames at 25 fps, and keyframes only when the test says so.
type simulcast struct {
	*Claim
	t      *testing.T
	rs     *Rooms
	layers map[string]*layer
	order  []string
}

// layer is one layer of a simulcast.
type layer struct {
	*source
	track     *Track
	size      bitstream.Size
	seq       uint16
	timestamp uint32
	padding   int
}

// vp8KeyOf returns a keyframe of the given size.
func vp8KeyOf(s bitstream.Size) []byte {
	b := []byte{0x10, 0x10, 0, 0, 0x9d, 0x01, 0x2a}
	b = binary.LittleEndian.AppendUint16(b, uint16(s.Width))
	return binary.LittleEndian.AppendUint16(b, uint16(s.Height))
}

// publishLayers returns a live simulcast with the RIDs in order and a keyframe on each
// layer.
func publishLayers(t *testing.T, rs *Rooms, sizes map[string]bitstream.Size, order ...string) *simulcast {
	t.Helper()
	p := &simulcast{t: t, rs: rs, layers: make(map[string]*layer), order: order}
	var err error
	p.Claim, err = rs.Publish("r", "", ClaimConfig{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	for i, rid := range order {
		l := &layer{source: newSource(t), size: sizes[rid], seq: uint16(1000 * i), timestamp: uint32(1e6 * i)}
		cfg := TrackConfig{Kind: "video", Codec: vp8, SSRC: uint32(i + 1), RID: rid}
		l.track, err = p.AddTrack(cfg, l)
		if err != nil {
			t.Fatal(err)
		}
		p.layers[rid] = l
		l.key()
	}
	synctest.Wait()
	return p
}

func (l *layer) send(payload []byte) {
	l.seq++
	b := datagram(l.seq, l.timestamp, payload)
	b[1] |= 0x80 // marker
	l.write(b)
}

func (l *layer) key() { l.send(vp8KeyOf(l.size)) }

// run sends frames on the given layers for the duration d.
func (p *simulcast) run(d time.Duration, rids ...string) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(40 * time.Millisecond)
		for _, rid := range p.order {
			l := p.layers[rid]
			l.timestamp += 3600
			if slices.Contains(rids, rid) {
				l.send(append([]byte{0x10, 0x01}, make([]byte, l.padding)...))
			}
		}
		synctest.Wait()
	}
}

func (p *simulcast) key(rid string) {
	p.layers[rid].key()
	synctest.Wait()
}

// requests counts the keyframe requests to a layer.
func (p *simulcast) requests(rid string) (n int) {
	for _, packet := range p.layers[rid].sent() {
		if _, ok := packet.(*rtcp.PictureLossIndication); ok {
			n++
		}
	}
	return n
}

func (p *simulcast) want(v *viewer, rid string) {
	p.t.Helper()
	synctest.Wait()
	if got, ok := v.from().(*Track); !ok || got.cfg.RID != rid {
		p.t.Errorf("got %+v, want layer %q", v.from(), rid)
	}
}

// threeSizes ranks differently from both the RIDs and the offer order.
var threeSizes = map[string]bitstream.Size{"a": {Width: 640, Height: 360}, "b": {Width: 1280, Height: 720}, "c": {Width: 320, Height: 180}}

func withSimulcast(t *testing.T, f func(p *simulcast)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		f(publishLayers(t, rs, threeSizes, "a", "b", "c"))
	})
}

// A new viewer gets the largest layer, regardless of its RID and position.
func TestLayerBest(t *testing.T) {
	withSimulcast(t, func(p *simulcast) {
		t, rs := p.t, p.rs
		p.run(time.Second, "a", "b", "c")
		_, v := play(subscribe(t, rs, "r"))
		p.want(v, "b")
		info, _ := rs.Info("r")
		tracks := info.Publications[0].Tracks
		if len(tracks) != 1 || len(tracks[0].Layers) != 3 {
			t.Fatalf("got %+v", tracks)
		}
		for i, want := range []LayerInfo{{RID: "b", Width: 1280, Height: 720, Active: true}, {RID: "a", Width: 640, Height: 360, Active: true}, {RID: "c", Width: 320, Height: 180, Active: true}} {
			got := tracks[0].Layers[i]
			if got.FPS < 10 || got.FPS > 26 || got.Bitrate == 0 {
				t.Errorf("layer %s: %v frames/s, %d bit/s", got.RID, got.FPS, got.Bitrate)
			}
			got.FPS, got.Bitrate = 0, 0
			want.Codec = "VP8"
			if got != want {
				t.Errorf("layer %d: got %+v, want %+v", i, got, want)
			}
		}
		if got := tracks[0].Stats.Packets; got != 3*26 {
			t.Errorf("got %d packets in all, want %d", got, 3*26)
		}
	})
}

// The viewer keeps its old layer until the requested keyframe of the selected one
// arrives.
func TestLayerSelect(t *testing.T) {
	withSimulcast(t, func(p *simulcast) {
		t, rs := p.t, p.rs
		p.run(time.Second, "a", "b", "c")
		s := subscribe(t, rs, "r")
		_, v := play(s)
		requests := p.requests("c")
		if err := s.Select(Selection{RID: "c"}); err != nil {
			t.Fatal(err)
		}
		p.run(time.Second, "a", "b", "c")
		p.want(v, "b")
		before := len(v.packets())
		if p.requests("c") == requests {
			t.Error("no keyframe was requested")
		}
		if before < 25 {
			t.Errorf("the old layer stopped: %d packets", before)
		}
		p.key("c")
		p.want(v, "c")
		got := v.packets()
		if len(got) != 1 || !got[0].Key {
			t.Fatalf("got %d packets of the new layer, want its keyframe", len(got))
		}
		p.run(200*time.Millisecond, "a", "b", "c")
		if got := v.seqs(); len(got) != 6 || got[5] != p.layers["c"].seq {
			t.Errorf("got %v", got)
		}
		// Return to automatic selection.
		if err := s.Select(Selection{}); err != nil {
			t.Fatal(err)
		}
		p.key("b")
		p.want(v, "b")
		if _, selected := s.Layers(); selected != "b" {
			t.Errorf("got selected layer %q, want b", selected)
		}
	})
}

func TestOnLayerReportsEachChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		changes := make(chan string, 10)
		rs := newRooms(t, Config{OnLayer: func(_ string, before, after Layer) { changes <- before.RID + after.RID + " " + string(after.Cause) }})
		p := publishLayers(t, rs, threeSizes, "a", "b", "c")
		p.run(time.Second, "a", "b", "c")
		s := subscribe(t, rs, "r")
		play(s)
		for _, rid := range []string{"c", "b", "a"} { // within one second
			if err := s.Select(Selection{RID: rid}); err != nil {
				t.Fatal(err)
			}
			p.key(rid)
		}
		p.run(2*time.Second, "a", "b", "c")
		var got string
		for len(changes) > 0 {
			got += <-changes + ";"
		}
		if want := "bc selected;cb selected;ba selected;"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestLayerSelectLimits(t *testing.T) {
	withSimulcast(t, func(p *simulcast) {
		t, rs := p.t, p.rs
		p.run(time.Second, "a", "b", "c")
		s := subscribe(t, rs, "r")
		_, v := play(s)
		for _, c := range []struct {
			want Selection
			rid  string
		}{
			{Selection{MaxWidth: 1000}, "a"},
			{Selection{MaxHeight: 180}, "c"},
			{Selection{MaxWidth: 4000, MaxHeight: 4000}, "b"},
			{Selection{RID: "a", MaxHeight: 360}, "a"},
		} {
			if err := s.Select(c.want); err != nil {
				t.Fatalf("%+v: %v", c.want, err)
			}
			for _, rid := range p.order {
				p.key(rid)
			}
			p.want(v, c.rid)
		}
		for _, want := range []Selection{{RID: "x"}, {MaxWidth: 100}, {RID: "b", MaxHeight: 360}} {
			wantErr(t, "select", s.Select(want), ErrNoLayer)
		}
		p.want(v, "a")
		p.run(2*time.Second, "a", "b")
		wantErr(t, "a silent layer", s.Select(Selection{RID: "c"}), ErrNoLayer)
		p.Close()
		wantErr(t, "after the end", s.Select(Selection{RID: "a"}), ErrNotLive)
		if err := s.Select(Selection{}); err != nil {
			t.Errorf("automatic: %v", err)
		}
		s.Close()
		wantErr(t, "a viewer that left", s.Select(Selection{}), ErrClosed)
	})
}

// When a layer stops, its viewers move to the next one within a second, and return when
// it resumes.
func TestLayerStops(t *testing.T) {
	withSimulcast(t, func(p *simulcast) {
		t, rs := p.t, p.rs
		p.run(time.Second, "a", "b", "c")
		_, v := play(subscribe(t, rs, "r"))
		p.want(v, "b")
		p.run(layerTimeout/2+layerCheckInterval+80*time.Millisecond, "a", "c")
		p.want(v, "a")
		if got := v.packets(); len(got) > 0 && got[0].Key {
			t.Error("got the cached keyframe before the request timed out")
		}
		if p.requests("a") == 0 {
			t.Error("no keyframe was requested")
		}
		p.run(fastResponseTime+40*time.Millisecond, "a", "c") // the request times out, so the cached GOP is sent
		if got := v.packets(); len(got) == 0 || !got[0].Key {
			t.Error("the next layer does not begin with its keyframe")
		}
		info, _ := rs.Info("r")
		for _, l := range info.Publications[0].Tracks[0].Layers {
			if l.Active != (l.RID != "b") {
				t.Errorf("layer %s: active is %v", l.RID, l.Active)
			}
		}
		p.run(time.Second, "a", "b", "c")
		p.want(v, "a")
		p.key("b")
		p.want(v, "b")
		// When all layers stop, the viewer keeps its layer.
		p.run(5 * time.Second)
		p.want(v, "b")
	})
}

// A viewer of a selected layer that stops gets the next one below.
func TestLayerSelectedStops(t *testing.T) {
	withSimulcast(t, func(p *simulcast) {
		t, rs := p.t, p.rs
		p.run(time.Second, "a", "b", "c")
		s := subscribe(t, rs, "r")
		_, v := play(s)
		if err := s.Select(Selection{RID: "a"}); err != nil {
			t.Fatal(err)
		}
		p.key("a")
		p.want(v, "a")
		p.run(2*time.Second, "b", "c")
		p.want(v, "c")
		p.run(time.Second, "a", "b", "c")
		p.key("a")
		p.want(v, "a")
	})
}

// A layer is removed as soon as its source ends.
func TestLayerEnds(t *testing.T) {
	withSimulcast(t, func(p *simulcast) {
		t, rs := p.t, p.rs
		p.run(time.Second, "a", "b", "c")
		_, v := play(subscribe(t, rs, "r"))
		p.layers["b"].close()
		p.want(v, "a")
		if info, _ := rs.Info("r"); len(info.Publications[0].Tracks[0].Layers) != 2 {
			t.Errorf("got %+v", info.Publications[0].Tracks[0].Layers)
		}
		// It comes back with another SSRC.
		l := p.layers["b"]
		l.source = newSource(t)
		if _, err := p.AddTrack(TrackConfig{Kind: "video", Codec: vp8, SSRC: 9, RID: "b"}, l); err != nil {
			t.Fatal(err)
		}
		l.seq = 7
		p.key("b")
		p.run(layerCheckInterval+80*time.Millisecond, "a", "b", "c")
		p.key("b")
		p.want(v, "b")
	})
}

// A selection is discarded if the layer has no keyframe for two keyframe intervals.
func TestLayerSelectionTimeout(t *testing.T) {
	withSimulcast(t, func(p *simulcast) {
		t, rs := p.t, p.rs
		p.run(3*time.Second, "a", "b", "c")
		p.key("c") // 3 s after the first
		p.run(time.Second, "a", "b", "c")
		s := subscribe(t, rs, "r")
		_, v := play(s)
		if err := s.Select(Selection{RID: "c"}); err != nil {
			t.Fatal(err)
		}
		p.run(6*time.Second, "a", "b", "c")
		p.key("c")
		p.want(v, "b")
		if s.selection != (Selection{}) {
			t.Errorf("the selection is still %+v", s.selection)
		}
	})
}

// Layers of unknown size are ranked by bitrate.
func TestLayerRankByRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		p := publishLayers(t, rs, nil, "x", "y")
		p.layers["x"].padding, p.layers["y"].padding = 100, 300
		p.run(3*time.Second, "x", "y")
		_, v := play(subscribe(t, rs, "r"))
		p.want(v, "y")
		p.layers["x"].padding = 310 // too small a margin to change the ranking
		p.run(4*time.Second, "x", "y")
		p.key("x")
		p.want(v, "y")
	})
}

// LayersChanged is called on changes, at a limited rate.
func TestLayersChanged(t *testing.T) {
	withSimulcast(t, func(p *simulcast) {
		t, rs := p.t, p.rs
		p.run(time.Second, "a", "b", "c")
		notifications := make(chan string, 64)
		var s *Subscription
		s, err := rs.Subscribe("r", "", SubscriptionConfig{LayersChanged: func() {
			layers, selected := s.Layers()
			for _, l := range layers {
				if !l.Active {
					selected += " -" + l.RID
				}
			}
			notifications <- selected
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		play(s)
		synctest.Wait()
		p.run(3*time.Second, "a", "b", "c")
		if err := s.Select(Selection{RID: "c"}); err != nil {
			t.Fatal(err)
		}
		p.key("c")
		p.run(time.Second, "a", "b", "c")
		p.run(2*time.Second, "b", "c")
		close(notifications)
		var got []string
		for state := range notifications {
			got = append(got, state)
		}
		if len(got) > 8 {
			t.Errorf("got %d notifications in 6 s, want at most 8", len(got))
		}
		got = slices.Compact(got) // bitrate changes also notify
		if !slices.Equal(got, []string{"b", "c", "c -a"}) {
			t.Errorf("got notifications %q", got)
		}
	})
}

// PLIs of all viewers are merged for each layer: spec row WHEP-PLAY-02.
func TestLayerRequestsAreMerged(t *testing.T) {
	withSimulcast(t, func(p *simulcast) {
		t, rs := p.t, p.rs
		p.run(time.Second, "a", "b", "c")
		before := p.requests("c")
		for range 50 {
			s := subscribe(t, rs, "r")
			play(s)
			if err := s.Select(Selection{RID: "c"}); err != nil {
				t.Fatal(err)
			}
		}
		for range 3 {
			p.run(500*time.Millisecond, "a", "b", "c")
		}
		if got := p.requests("c") - before; got < 1 || got > 4 {
			t.Errorf("got %d requests in 1.5 s, want at most 4", got)
		}
	})
}

// Adding and removing layers in any order neither leaks nor panics.
func TestLayerChurn(t *testing.T) {
	withSimulcast(t, func(p *simulcast) {
		t, rs := p.t, p.rs
		s := subscribe(t, rs, "r")
		_, v := play(s)
		for n := range 20 {
			rid := p.order[n%3]
			l := p.layers[rid]
			l.close()
			synctest.Wait()
			l.source = newSource(t)
			if _, err := p.AddTrack(TrackConfig{Kind: "video", Codec: vp8, SSRC: uint32(100 + n), RID: rid}, l); err != nil {
				t.Fatal(err)
			}
			if err := s.Select(Selection{RID: p.order[(n+1)%3]}); err != nil && !errors.Is(err, ErrNoLayer) {
				t.Fatal(err)
			}
			p.key(rid)
			p.run(100*time.Millisecond, p.order...)
		}
		if !v.bound() {
			t.Error("the viewer is no longer bound")
		}
	})
}

// A simulcast publisher that sends nothing needs no timer, and is checked again when it resumes.
func TestLayerChecksStopWhileSilent(t *testing.T) {
	withSimulcast(t, func(p *simulcast) {
		p.run(time.Second, "a", "b", "c")
		_, v := play(subscribe(p.t, p.rs, "r"))
		p.run(layerSuspendTime + time.Second)
		if !p.layersSuspended.Load() {
			p.t.Fatal("the layers are still checked")
		}
		p.run(time.Second, "a", "c")
		p.key("a")
		p.want(v, "a")
		if p.layersSuspended.Load() {
			p.t.Error("the layers are not checked again")
		}
	})
}
