package packager

import (
	"bytes"
	"errors"
	"hash/crc32"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bluenviron/gohlslib/v2/pkg/playlist"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/fmp4"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/internal/test/hlstest"
)

// monitor reads every playlist and part of a generation, checks the rules of package hlstest and
// of this package, and keeps what it saw.
type monitor struct {
	t         testing.TB
	window    *window
	histories map[string]*history // by rendition
	sums      map[string]uint32   // of every object
	checker   hlstest.Checker
	index     []byte // the last multivariant playlist
}

// history is what a rendition has published.
type history struct {
	text     []byte
	playlist *playlist.Media
	hint     string
	seen     map[string]bool // parts and segments
	parts    []seenPart
	segments []seenSegment // without the gaps that begin a playlist
	end      int64         // decoding time after the last sample; 0 after a gap
}

type seenPart struct {
	sequence int
	gap      bool
	duration time.Duration
	samples  []seenSample
}

type seenSample struct {
	dts, pts time.Duration
	key      bool
	data     []byte
}

type seenSegment struct {
	sequence, discontinuity int
	duration                time.Duration
	init, data              []byte
	gap                     bool
}

func newMonitor(t testing.TB, w *window) *monitor {
	t.Helper()
	return &monitor{t: t, window: w, histories: map[string]*history{}, sums: map[string]uint32{}, checker: hlstest.Checker{Ordered: true}}
}

func (m *monitor) observe() {
	m.t.Helper()
	m.window.mu.RLock()
	index, playlists := m.window.multivariant, m.window.playlists
	m.window.mu.RUnlock()
	if !bytes.Equal(index, m.index) {
		m.check("index.m3u8", index)
		m.index = index
	}
	for _, file := range slices.Sorted(maps.Keys(playlists)) {
		name := strings.TrimSuffix(file, playlistSuffix)
		if m.histories[name] == nil {
			m.histories[name] = &history{seen: map[string]bool{}}
		}
		if h := m.histories[name]; !bytes.Equal(h.text, playlists[file]) {
			m.read(name, h, playlists[file])
		}
	}
}

func (m *monitor) check(file string, text []byte) {
	m.t.Helper()
	if err := m.checker.Check(file, text); err != nil {
		m.t.Fatal(err)
	}
}

func (m *monitor) read(name string, h *history, text []byte) {
	m.t.Helper()
	m.check(name+playlistSuffix, text)
	var p playlist.Media
	if err := p.Unmarshal(text); err != nil {
		m.t.Fatalf("%s: %v\n%s", name, err, text)
	}
	fail := func(format string, args ...any) {
		m.t.Helper()
		m.t.Fatalf(name+": "+format+"\n%s", append(args, text)...)
	}
	inits := regexp.MustCompile(`#EXT-X-MAP:URI="(.*)"`).FindAllSubmatch(text, -1)
	if len(inits) != 1+bytes.Count(text, []byte("#EXT-X-DISCONTINUITY\n")) {
		fail("want a map at the start and after each discontinuity")
	}
	discontinuity := *p.DiscontinuitySequence
	for i, s := range p.Segments {
		if s.Discontinuity {
			discontinuity, inits = discontinuity+1, inits[1:]
		}
		sequence := p.MediaSequence + i
		if s.Duration <= 0 || s.Duration > time.Duration(p.TargetDuration)*time.Second {
			fail("segment %d lasts %v", sequence, s.Duration)
		}
		m.readParts(name, h, sequence, s.Parts, fail)
		if h.seen[s.URI] {
			continue
		}
		h.seen[s.URI] = true
		init := m.get(string(inits[0][1])) // ffmpeg loads it even for a gap
		if leading := s.Gap && len(h.parts) == 0; leading {
			if got := m.get(s.URI); string(got) != emptySegment {
				fail("a leading gap has %d bytes", len(got))
			}
		} else {
			h.segments = append(h.segments, m.readSegment(s, seenSegment{sequence: sequence, discontinuity: discontinuity, init: init}, fail))
		}
	}
	m.readParts(name, h, p.MediaSequence+len(p.Segments), p.Parts, fail)
	h.text, h.playlist = text, &p
	if !p.Endlist {
		h.hint = p.PreloadHint.URI
	}
}

func (m *monitor) readSegment(s *playlist.MediaSegment, seen seenSegment, fail func(string, ...any)) seenSegment {
	seen.duration, seen.gap = s.Duration, s.Gap
	if !s.Gap {
		seen.data = m.get(s.URI)
	}
	var joined []byte
	var total time.Duration
	for _, part := range s.Parts {
		total += part.Duration
		if !part.Gap {
			joined = append(joined, m.get(part.URI)...)
		}
	}
	if len(s.Parts) > 0 && (!bytes.Equal(joined, seen.data) || (total-s.Duration).Abs() > time.Millisecond) {
		fail("segment %d is not its parts", seen.sequence)
	}
	return seen
}

func (m *monitor) readParts(name string, h *history, sequence int, parts []*playlist.MediaPart, fail func(string, ...any)) {
	rate := time.Duration(cmaf.VideoRate)
	if name == "audio" {
		rate = audioRate
	}
	for _, p := range parts {
		if h.seen[p.URI] {
			continue
		}
		if h.hint != "" && h.hint != p.URI {
			fail("got part %s after the hint %s", p.URI, h.hint)
		}
		h.seen[p.URI], h.hint = true, ""
		seen := seenPart{sequence: sequence, gap: p.Gap, duration: p.Duration}
		if p.Gap {
			if _, err := m.window.object(m.t.Context(), p.URI); !errors.Is(err, ErrNotFound) {
				fail("a gap: got %v, want ErrNotFound", err)
			}
			h.parts, h.end = append(h.parts, seen), 0
			continue
		}
		var fragments fmp4.Parts
		if err := fragments.Unmarshal(m.get(p.URI)); err != nil {
			fail("part %s: %v", p.URI, err)
		}
		track := fragments[0].Tracks[0]
		dts := int64(track.BaseTime)
		if h.end != 0 && dts != h.end {
			fail("part %s starts at %d, want %d", p.URI, dts, h.end)
		}
		for _, s := range track.Samples {
			if s.Duration == 0 || s.Duration > uint32(rate) {
				fail("part %s has a sample of %d ticks", p.URI, s.Duration)
			}
			at := func(ticks int64) time.Duration { return time.Duration(float64(ticks) / float64(rate) * 1e9) }
			seen.samples = append(seen.samples, seenSample{at(dts), at(dts + int64(s.PTSOffset)), !s.IsNonSyncSample, s.Payload})
			dts += int64(s.Duration)
		}
		if length := time.Duration(dts-int64(track.BaseTime)) * time.Second / rate; (length - p.Duration).Abs() > 50*time.Microsecond {
			fail("part %s has %v of media", p.URI, length)
		}
		if p.Independent != slices.ContainsFunc(seen.samples, func(s seenSample) bool { return s.key }) {
			fail("part %s has the wrong INDEPENDENT", p.URI)
		}
		h.parts, h.end = append(h.parts, seen), dts
	}
}

// get returns an object, which must always have the same bytes.
func (m *monitor) get(name string) []byte {
	m.t.Helper()
	b, err := m.window.object(m.t.Context(), name)
	if err != nil {
		m.t.Fatalf("%s: %v", name, err)
	}
	if sum, ok := m.sums[name]; ok && sum != crc32.ChecksumIEEE(b) {
		m.t.Fatalf("%s has changed", name)
	}
	m.sums[name] = crc32.ChecksumIEEE(b)
	return b
}

// of returns the history of a rendition that must exist.
func (m *monitor) of(name string) *history {
	m.t.Helper()
	h := m.histories[name]
	if h == nil || h.playlist == nil {
		m.t.Fatalf("got the renditions %v, want %s", slices.Sorted(maps.Keys(m.histories)), name)
	}
	return h
}

func (h *history) samples() (all []seenSample) {
	for _, p := range h.parts {
		all = append(all, p.samples...)
	}
	return all
}

func (h *history) duration() (total time.Duration) {
	for _, p := range h.parts {
		total += p.duration
	}
	return total
}

func (h *history) discontinuities() int {
	return h.segments[len(h.segments)-1].discontinuity - h.segments[0].discontinuity
}

func (h *history) gaps() (total time.Duration) {
	for _, p := range h.parts {
		if p.gap {
			total += p.duration
		}
	}
	return total
}

// dependentSegments counts the segments that do not start with a keyframe.
func (h *history) dependentSegments() (n int) {
	for i, p := range h.parts {
		if (i == 0 || p.sequence != h.parts[i-1].sequence) && !p.gap && !p.samples[0].key {
			n++
		}
	}
	return n
}
