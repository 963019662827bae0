package relay

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// derive adds a derived layer to a publisher that is not running.
func (p *publisher) derive(rid string) *source {
	p.t.Helper()
	s := newSource()
	tr, err := p.sfuTracks[1].Derive(sfu.TrackConfig{Codec: vp8, SSRC: 99, RID: rid}, s)
	if err != nil {
		p.t.Fatal(err)
	}
	p.sfuTracks, p.tracks, p.seq = append(p.sfuTracks, tr), append(p.tracks, s), append(p.seq, 1)
	return s
}

// transcoded publishes a source with one derived layer on the node "a".
func transcoded(t *testing.T, c *cluster) (p *publisher, rung *source) {
	t.Helper()
	p = publish(t, c.at("a"), "main", "s1")
	p.step(true)
	rung = p.derive("v180")
	t.Cleanup(p.run(10))
	time.Sleep(time.Second)
	return p, rung
}

func TestDerivedLayersAreRelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPipeCluster(t, "a", "b", "c")
		p, rung := transcoded(t, c)
		ready(t, c.pull("b", "a"))
		ready(t, c.pull("c", "b"))
		got := layers(t, c.at("c"))
		if len(got) != 2 || got[0].Derived || !got[1].Derived || !got[1].Active || got[1].Codec != layers(t, c.at("a"))[1].Codec {
			t.Fatalf("got the layers %+v, want those of the owner: %+v", got, layers(t, c.at("a")))
		}
		viewer := watch(t, c.at("c"), "main", "v180")
		time.Sleep(2700 * time.Millisecond)
		if got := (&world{cluster: c}).rate("b", p); got != 4 {
			t.Errorf("got %d packets per frame, want 4: audio and the derived layer, but not its source", got)
		}
		viewer.wantGapless(t, "the derived layer")
		rung.close()
		time.Sleep(time.Second)
		if got := layers(t, c.at("c")); slices.ContainsFunc(got, func(l sfu.LayerInfo) bool { return l.Derived }) {
			t.Errorf("got %+v after the derived layer ended", got)
		}
		if got := (&world{cluster: c}).rate("c", p); got != 4 {
			t.Errorf("got %d packets per frame, want audio and the source: 4", got)
		}
	})
}

func TestDerivedLayerEndsDuringAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPipeCluster(t, "a", "b", "c")
		_, rung := transcoded(t, c)
		ready(t, c.pull("b", "a"))
		pull := c.pull("c", "b")
		ready(t, pull)
		c.at("b").stop()
		rung.close()
		time.Sleep(time.Second)
		pull.From("a")
		time.Sleep(time.Second)
		if got := layers(t, c.at("c")); slices.ContainsFunc(got, func(l sfu.LayerInfo) bool { return l.Derived }) {
			t.Errorf("got %+v after the derived layer ended", got)
		}
	})
}

func TestDemandTravelsToThePublisher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPipeCluster(t, "a", "b", "c")
		publish(t, c.at("a"), "main", "s1").step(true)
		ready(t, c.pull("b", "a"))
		ready(t, c.pull("a", "b")) // as while a room moves
		edge := c.pull("c", "b")
		ready(t, edge)
		viewers, err := c.at("c").rooms.Follow("room")
		if err != nil {
			t.Fatal(err)
		}
		defer viewers.Close()
		for _, want := range []sfu.Demand{{H264: sfu.NeedSmaller}, {H264: sfu.NeedAll, VP8: sfu.NeedSmaller}, {}, {VP8: sfu.NeedAll}} {
			viewers.Demand(map[string]sfu.Demand{"main": want})
			synctest.Wait()
			if got := offerOf(t, c.at("a"), "main").Demand; got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		}
		edge.Close()
		synctest.Wait()
		if got := offerOf(t, c.at("a"), "main").Demand; got != (sfu.Demand{}) {
			t.Errorf("got %+v after the edge left, want nothing", got)
		}
	})
}

func TestBFramesAreKnownWithoutTheMedia(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0, "us-1")
		p := w.broadcast("main")
		w.join("us-1")
		for _, want := range []bool{true, false} {
			p.sfuTracks[1].DescribeBFrames(want)
			time.Sleep(time.Second)
			if got := trackOf(t, w.at("us-1"), "main", "video", "").Offer().BFrames; got != want {
				t.Errorf("got %v, want %v", got, want)
			}
		}
	})
}
