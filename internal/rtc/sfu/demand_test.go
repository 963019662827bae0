package sfu

import "testing"

// signalled reports whether f has been notified, and clears that.
func signalled(f *Follower) bool {
	select {
	case <-f.Changed():
		return true
	default:
		return false
	}
}

func TestDemandOfViewers(t *testing.T) {
	withTranscoded(t, vp8, func(p *transcoded) {
		f := p.follow()
		check := func(what string, changed bool, want Demand) {
			t.Helper()
			if got, notified := f.Offers()[0].Demand, signalled(f); got != want || notified != changed {
				t.Errorf("%s: got %+v and the signal %t, want %+v and %t", what, got, notified, want, changed)
			}
		}
		check("no viewer", true, Demand{})
		subscribe(t, p.rs, "r").start([kinds]sink{audio: {out: &viewer{}, format: plays("audio/opus")}})
		p.watch("AV1")
		check("no use for a transcoder", false, Demand{})
		first := p.watch("VP8", "H264")
		check("both codecs", true, Demand{H264: NeedSmaller})
		second := p.watch("VP8", "H264")
		check("another one", false, Demand{H264: NeedSmaller})
		onlyH264, onlyVP8 := p.watch("H264"), p.watch("VP8")
		check("one codec each", true, Demand{H264: NeedAll, VP8: NeedSmaller})
		onlyH264.Close()
		check("H264 only has left", true, Demand{H264: NeedSmaller, VP8: NeedSmaller})
		first.Close()
		check("one of two has left", false, Demand{H264: NeedSmaller, VP8: NeedSmaller})

		publishTranscoded(p.t, p.rs, "other", h264, ClaimConfig{})
		wantErr(t, "put", p.rs.Put("r", Settings{Transcode: true, Program: "other"}), nil)
		check("another program", true, Demand{})
		if got := f.Offers()[1].Demand; got != (Demand{H264: NeedSmaller, VP8: NeedAll}) {
			t.Errorf("the new program: got %+v", got)
		}
		second.Close()
		onlyVP8.Close()
		if got := f.Offers()[1].Demand; got != (Demand{}) {
			t.Errorf("all have left: got %+v", got)
		}
	})
}

func TestDemandOfOtherNodes(t *testing.T) {
	withTranscoded(t, vp8, func(p *transcoded) {
		local, edge, back := p.follow(), p.follow(), p.follow()
		edge.Watching("edge", nil)
		back.Watching("edge", nil)
		p.watch("VP8")
		signalled(local)
		edge.Demand(map[string]Demand{"main": {H264: NeedAll}, "absent": {VP8: NeedAll}})
		if got := local.Offers()[0].Demand; got != (Demand{NeedAll, NeedSmaller}) || !signalled(local) {
			t.Errorf("got %+v, or no signal", got)
		}
		if got := back.Offers()[0].Demand; got != (Demand{VP8: NeedSmaller}) {
			t.Errorf("got %+v for the edge itself, want only the local demand", got)
		}
		edge.Demand(map[string]Demand{"main": {H264: NeedAll}, "absent": {VP8: NeedAll}})
		if signalled(local) {
			t.Error("got a signal for an unchanged report")
		}
		edge.Close()
		if got := local.Offers()[0].Demand; got != (Demand{VP8: NeedSmaller}) || !signalled(local) {
			t.Errorf("after the edge has left: got %+v, or no signal", got)
		}
	})
}
