//go:build e2e && linux

package picture

import (
	_ "embed" // the page's script
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// The viewers in Chromium.
const (
	clipViewer  = "chromium"     // of a clip, compared with Chromium's own decode of it
	canvasEarly = "canvas-early" // of Chromium's canvas, compared with a direct connection
	canvasLate  = "canvas-late"
	canvasEdge  = "canvas-edge"
	afterCut    = "after-cut" // of the canvas, and then of a clip that states no color
)

// extensionCodecs are those whose color Chromium states only in the header extension.
var extensionCodecs = []string{frames.VP8, frames.VP9, frames.AV1}

//go:embed testdata/page.js
var pageScript string

func TestE2EChromium(t *testing.T) {
	results := table{}
	b := startBrowser(t)
	for _, s := range encoderScenarios {
		if s.codec == frames.AV1 && s.color != (color{}) {
			b.run(s.String(), func(b browser) { b.playClip(results, s) })
		}
	}
	for _, codec := range extensionCodecs {
		b.run(codec+"-canvas", func(b browser) { b.playCanvas(results, codec) })
	}
}

// browser is a cluster in real time, and one page for all its publishers and viewers.
type browser struct {
	world
	page *gatewaytest.Page
}

func startBrowser(t *testing.T) browser {
	t.Helper()
	gatewaytest.Tool(t, "chromium")
	w := newWorld(t)
	page := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(w.origin.URL()+"/healthz", gatewaytest.PageOptions{Light: true})
	page.Eval(pageScript, nil)
	return browser{w, page}
}

// run runs a subtest, and then closes its peers.
func (b browser) run(name string, test func(browser)) {
	b.t.Run(name, func(t *testing.T) {
		defer b.call(nil, "reset")
		test(browser{b.in(t), b.page})
	})
}

// call calls a function of the page's script, and stores its result in out unless that is nil.
func (b browser) call(out any, function string, args ...any) {
	list, err := json.Marshal(append([]any{}, args...))
	must(b.t, err)
	b.page.Eval(fmt.Sprintf("window.picture.%s(...%s)", function, list), out)
}

// connect opens a session with the offer that a function returns for a new peer.
func (b browser) connect(n fixture.Node, path, function, peer string, args ...any) {
	var offer string
	b.call(&offer, function, append([]any{peer}, args...)...)
	_, answer := n.Post(b.t, path, "", offer)
	b.call(nil, "accept", peer, answer.Body)
}

// await returns all pictures that a viewer has shown, once they satisfy cond.
func (b browser) await(viewer, what string, cond func([]grid) bool) (shown []grid) {
	isSatisfied := false
	defer func() {
		if !isSatisfied {
			b.t.Logf("%s has shown %d pictures, and last %v", viewer, len(shown), shown[max(0, len(shown)-1):])
		}
	}()
	testwait.Eventually(b.t, viewer+" shows "+what, func() bool {
		b.call(&shown, "shown", viewer)
		isSatisfied = cond(shown)
		return isSatisfied
	})
	return shown
}

// awaitClip waits until a viewer has shown each picture of a reference, in any of the clip's
// loops. It returns the largest difference among the pictures for which isClip is true.
func (b browser) awaitClip(viewer string, reference []grid, isClip func(grid) bool) (largest int) {
	b.await(viewer, "every picture", func(shown []grid) bool {
		seen := map[int]bool{}
		for _, got := range slices.DeleteFunc(slices.Clone(shown), func(g grid) bool { return !isClip(g) }) {
			n, difference := nearest(reference, got)
			if difference > max(largest, tolerance) {
				b.t.Logf("%s: got %v, want %v", viewer, got, reference[n])
			}
			seen[n] = true
			largest = max(largest, difference)
		}
		return len(seen) == len(reference) || largest > tolerance
	})
	return largest
}

// playClip plays AV1, whose division into packets only Chromium can judge.
func (b browser) playClip(results table, s scenario) {
	var units [][]byte
	for _, obus := range s.read(b.t) {
		units = append(units, temporalUnit(obus))
	}
	var reference []grid
	b.call(&reference, "decode", units)
	if len(reference) != clipLength {
		b.t.Fatalf("a direct decode has %d pictures, want %d", len(reference), clipLength)
	}
	room := b.newRoom("clip", `"wait":true`)
	publish(b.t, b.origin, room, s).sendUntilEnd()
	b.connect(b.origin, "/whep/"+room, "watch", clipViewer)
	results.add(b.t, s.codec, clipViewer, b.awaitClip(clipViewer, reference, func(grid) bool { return true }))
}

// playCanvas publishes from Chromium, and then cuts to a publisher that states no color.
func (b browser) playCanvas(results table, codec string) {
	const direct = "direct"
	canvas := source(0).shown(color{}).rotated(180) // unlike any picture of a clip
	room := b.newRoom("canvas", `"wait":true`)
	b.call(nil, "connectDirectly", direct, codec, canvas)
	b.connect(b.origin, "/whip/"+room, "publish", "publisher", codec, canvas)
	b.connect(b.origin, "/whep/"+room, "watch", canvasEarly)
	want := b.awaitStill(direct)
	results.add(b.t, codec, canvasEarly, b.awaitStill(canvasEarly).difference(want))
	b.connect(b.origin, "/whep/"+room, "watch", canvasLate)
	b.connect(b.edge, "/whep/"+room, "watch", canvasEdge)
	for _, viewer := range []string{canvasLate, canvasEdge} {
		results.add(b.t, codec, viewer, b.awaitStill(viewer).difference(want))
	}

	reference := b.cut(room, scenario{clip{codec, "plain", color{}}, aggregated, noAddition, 1200, color{}, oneByte, 0})
	isClip := func(g grid) bool { return g.difference(reference[0]) < g.difference(want) }
	for _, viewer := range []string{canvasEarly, canvasEdge} {
		results.add(b.t, codec, afterCut, b.awaitClip(viewer, reference, isClip))
	}
}

// awaitStill returns a viewer's picture of the canvas when the encoder has stopped refining it.
func (b browser) awaitStill(viewer string) grid {
	const repeats = 8
	shown := b.await(viewer, "a still picture", func(shown []grid) bool {
		return len(shown) >= repeats && len(slices.Compact(slices.Clone(shown[len(shown)-repeats:]))) == 1
	})
	return shown[len(shown)-1]
}

// cut makes a clip the program feed of a room. It returns the pictures that Chromium shows for the
// clip in a room which has had no other publisher.
func (b browser) cut(room string, s scenario) (reference []grid) {
	const control = "control"
	controlRoom := b.newRoom(control, `"wait":true`)
	publish(b.t, b.origin, controlRoom, s).sendUntilEnd()
	b.connect(b.origin, "/whep/"+controlRoom, "watch", control)
	publish(b.t, b.origin, room+"/clip", s).sendUntilEnd()
	fixture.RequestOK(b.t, b.origin.Node, "PATCH", "/v1/rooms/"+room, `{"program":"clip"}`)

	var sent []grid
	for n := range clipLength {
		sent = append(sent, source(n).shown(color{}))
	}
	b.await(control, "every picture", func(shown []grid) bool {
		reference = make([]grid, clipLength)
		for _, got := range shown {
			reference[numberOf(sent, got)] = got
		}
		return !slices.Contains(reference, grid{})
	})
	return reference
}

// numberOf returns the picture of a clip whose center is most like that of got. No matrix changes its gray.
func numberOf(clip []grid, got grid) int {
	const center = side * side / 2
	var centers []grid
	for _, g := range clip {
		centers = append(centers, grid{g[center]})
	}
	n, _ := nearest(centers, grid{got[center]})
	return n
}
