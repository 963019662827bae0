package fidelity

import (
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/fmp4"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

var playlistURI = regexp.MustCompile(`[^"\s]+\.m3u8[^"\s]*`)

// player collects the samples of HLS playlists.
type player struct {
	output
	loaded map[string]bool // the paths of segments
}

func (w *world) spanQuery() string {
	spans := fixture.DVRSpans(w.t, w.last)
	if len(spans) != 1 {
		w.t.Fatalf("DVR: got the spans %+v, want one", spans)
	}
	return spans[0].Query()
}

func (w *world) playlist() output {
	p := player{name: playlist, loaded: map[string]bool{}}
	for _, uri := range playlistURI.FindAllString(w.get(fixture.DVRIndex+w.spanQuery()), -1) {
		w.load(&p, "/dvr/demo/"+uri)
	}
	return p.output
}

// watch plays live HLS until its last segment is complete.
func (w *world) watch(end time.Time) {
	const interval = 5 * time.Second
	time.Sleep(setupTime)
	w.live.loaded = map[string]bool{}
	for paths := fixture.HLSRenditions("demo", w.get(fixture.HLSIndex)); time.Since(end) < interval; {
		time.Sleep(interval)
		for _, rendition := range paths {
			w.load(&w.live, rendition)
		}
	}
}

// load reads the new segments of a media playlist.
func (w *world) load(p *player, rendition string) {
	text, dir := w.get(rendition), path.Dir(rendition)+"/"
	if *showLogs {
		w.t.Log(text)
	}
	var header fmp4.Init
	isGap := false
	for line := range strings.FieldsSeq(text) {
		switch uri, isMap := strings.CutPrefix(line, "#EXT-X-MAP:URI="); {
		case isMap:
			header = fmp4.Init{}
			w.must(header.Unmarshal(strings.NewReader(w.get(dir + strings.Trim(uri, `"`)))))
		case line[0] == '#':
			isGap = isGap || line == "#EXT-X-GAP"
		case isGap, p.loaded[dir+line]:
			isGap = false
		default:
			p.loaded[dir+line] = true
			w.loadSegment(p, dir+line, int64(header.Tracks[0].TimeScale))
		}
	}
}

func (w *world) loadSegment(p *player, segment string, rate int64) {
	var parts fmp4.Parts
	w.must(parts.Unmarshal([]byte(w.get(segment))))
	first := len(p.samples)
	for _, part := range parts {
		dts := int64(part.Tracks[0].BaseTime)
		for _, s := range part.Tracks[0].Samples {
			p.samples = append(p.samples, sample{
				at: rtptime.Duration(dts+int64(s.PTSOffset), rate), data: s.Payload, beginsSegment: len(p.samples) == first,
			})
			dts += int64(s.Duration)
		}
	}
}
