package transcode

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

func TestParseLadder(t *testing.T) {
	for text, want := range map[string]string{
		"":                              "[{720 2500000} {360 700000} {180 200000}]",
		"240:300000, 1080P : 4.5M":      "[{1080 4500000} {240 300000}]",
		"720":                           `"720": want SIDE:RATE`,
		"1280x720:2M":                   "the shorter side as an even number",
		"361:700k":                      "the shorter side as an even number",
		"8:700k":                        "from 16 to 4320",
		"360:700":                       "want a bit rate from 20k to 50M",
		"360:NaN":                       "want a bit rate",
		"360:1e9k":                      "want a bit rate",
		"360:700k,360p:500k":            "the side 360 is listed twice",
		"720:500k,360:700k":             "the rendition 360 must have a lower bit rate than the rendition 720",
		"20:1M,30:2M,40:3M,50:4M,60:5M": "got 5 renditions, want at most 4",
	} {
		l, err := ParseLadder(strings.FieldsFunc(text, func(r rune) bool { return r == ',' }))
		if got := fmt.Sprint(l, err); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func FuzzParseLadder(f *testing.F) {
	f.Add("720:2500k,360p:0.7M")
	f.Fuzz(func(t *testing.T, text string) {
		if l, err := ParseLadder(strings.Split(text, ",")); err == nil {
			checkPlan(t, l, source{size: size{1920, 1080}, fps: 30, bitrate: 6e6, peak: 6e6}, demand{sameSize: true})
		}
	})
}

func TestPlan(t *testing.T) {
	viewers := demand{viewers: true}
	for _, c := range []struct {
		name                      string
		width, height, kbps, peak int
		simulcast                 bool
		demand                    demand
		want                      string
	}{
		{"1080p", 1920, 1080, 6000, 6000, false, viewers, "[{1280 720 2500000} {640 360 700000} {320 180 200000}]"},
		{"720p", 1280, 720, 2500, 2500, false, viewers, "[{640 360 700000} {320 180 200000}]"},
		{"portrait", 720, 1280, 2500, 2500, false, viewers, "[{360 640 700000} {180 320 200000}]"},
		{"odd", 853, 481, 1000, 1000, false, demand{sameSize: true}, "[{852 480 1000000} {638 360 700000} {320 180 200000}]"},
		{"low rate", 1280, 720, 800, 800, false, viewers, "[{640 360 600000} {320 180 200000}]"},
		{"starved", 1920, 1080, 200, 200, false, viewers, "[{320 180 150000}]"},
		{"quiet scene", 1280, 720, 400, 1600, false, viewers, "[{640 360 300000} {320 180 200000}]"},
		{"small", 320, 180, 300, 300, false, viewers, "[]"},
		{"no demand", 1280, 720, 2500, 2500, false, demand{}, "[]"},
		{"simulcast", 1280, 720, 2500, 2500, true, viewers, "[]"},
		{"simulcast for HLS", 640, 360, 800, 800, true, demand{complete: true}, "[{320 180 200000}]"},
		{"simulcast in another codec", 640, 360, 800, 800, true, demand{viewers: true, sameSize: true}, "[{640 360 800000} {320 180 200000}]"},
	} {
		l, _ := ParseLadder(nil)
		p := l.plan(source{size: size{c.width, c.height}, fps: 30, bitrate: 1000 * c.kbps, peak: 1000 * c.peak, simulcast: c.simulcast}, c.demand)
		if got := fmt.Sprint(p.rungs); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestPlanIsNeverUpward(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	flip := func() bool { return r.IntN(2) == 0 }
	rungs := 0
	for range 3000 {
		var l Ladder
		for side, rate := 2200, 20_000_000; len(l) < maxSteps && side > 2*minSide && rate > 2*minRate; {
			side, rate = (minSide+r.IntN(side-minSide))&^1, minRate+r.IntN(rate-minRate)
			l = append(l, Step{side, rate})
		}
		src := source{size: size{1 + r.IntN(4096), 1 + r.IntN(4096)}, fps: 30, bitrate: minSourceRate << r.IntN(10), simulcast: flip()}
		src.peak = src.bitrate << r.IntN(3)
		rungs += checkPlan(t, l, src, demand{viewers: flip(), complete: flip(), sameSize: flip(), keyframes: flip()})
	}
	if rungs < 3000 {
		t.Errorf("got %d rungs in all, want enough for the checks to mean something", rungs)
	}
}

// checkPlan checks the properties of a plan, and returns the number of its rungs.
func checkPlan(t *testing.T, l Ladder, src source, d demand) int {
	t.Helper()
	p := l.plan(src, d)
	fail := func(what string) {
		t.Helper()
		t.Fatalf("ladder %v, source %+v, demand %+v: got %v, want %s", l, src, d, p.rungs, what)
	}
	if len(p.rungs) == 0 {
		if d.sameSize && src.side() >= minSide {
			fail("a rung of the same size")
		}
		return 0
	}
	if src.simulcast && !d.complete && !d.sameSize {
		fail("none for simulcast")
	}
	if err := p.spec(frames.H264, frames.Track{Kind: "video", Codec: frames.VP8, Width: src.width, Height: src.height}).Validate(); err != nil || !p.fits(src.size) {
		fail(fmt.Sprint("a valid job: ", err))
	}
	above := encoder.Rung{Width: src.width, Height: src.height, Bitrate: src.bitrate}
	for i, r := range p.rungs {
		side := min(r.Width, r.Height)
		if r.Width > above.Width || r.Height > above.Height || r.Bitrate > above.Bitrate {
			fail("nothing upward")
		}
		if i == 0 && d.sameSize {
			if (size{r.Width, r.Height}) != src.even() {
				fail("the source's size first")
			}
		} else {
			if 4*side > 3*src.side() || 4*r.Bitrate > 3*above.Bitrate || side == min(above.Width, above.Height) {
				fail("at most 3/4 of the side and of the bit rate")
			}
			if !slices.ContainsFunc(l, func(s Step) bool { return s.Side == side && r.Bitrate <= s.Bitrate }) {
				fail("steps of the ladder")
			}
			scale := float64(side) / float64(src.side())
			if math.Abs(float64(r.Width)-scale*float64(src.width)) > 1.001 || math.Abs(float64(r.Height)-scale*float64(src.height)) > 1.001 {
				fail("the source's aspect ratio")
			}
		}
		above = r
	}
	return len(p.rungs)
}
