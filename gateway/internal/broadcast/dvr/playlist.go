package dvr

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/hls"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/media/multivariant"
)

const (
	// NoKey stands for the key in the URLs of an index.
	NoKey = "-"

	maxPlaylistLength = 12 * time.Hour
	// lengthTolerance allows for an age such as 10m, which is rounded to a second.
	lengthTolerance = time.Second
	// fillerTime is how long after its last piece an ended span still lists its final filler.
	fillerTime = 30 * time.Second

	playlistSuffix = ".m3u8"
	dateLayout     = "2006-01-02T15:04:05.000Z"
)

var errLongPlaylist = problem.Newf("query-malformed", "A playlist covers at most 12 hours. Move from and to closer together, or leave out to.")

// window is the part of a span that a playlist lists.
type window struct {
	span
	from, to millis
}

// Index returns the multivariant playlist of a range. Its URLs begin with NoKey and a slash.
func (v View) Index(ctx context.Context, r Range) (*hls.Response, error) {
	return v.playlist(ctx, r, nil, variantKey{}, func(w window, entries []entry, isComplete bool) []byte {
		query := ""
		if r != (Range{}) {
			query = "&from=" + w.from.time().Format(dateLayout)
		}
		if !r.To.IsZero() {
			// While the publisher is absent, a range up to now would get its end only later, and
			// players would take it for live.
			if w.open && w.to <= v.now {
				w.to = min(w.to, w.span.to)
			}
			query += "&to=" + w.to.time().Format(dateLayout)
		}
		if target := targetFor(entries, isComplete); target > 0 {
			query += "&target=" + strconv.Itoa(int(target.Seconds()))
		}
		query = strings.Replace(query, "&", "?", 1)
		x := multivariant.Playlist{Captions: v.room.Captions}
		for _, u := range usedRenditions(entries) {
			variant := u.variant(NoKey + "/" + w.streamName() + "/" + u.name + playlistSuffix + query)
			if u.format.isAudio() {
				x.Audio = &variant
			} else {
				x.Video = append(x.Video, variant)
			}
		}
		if x.Audio == nil && x.Video == nil {
			return nil
		}
		return x.Render()
	})
}

// Playlist returns a media playlist that an index names, and its audience. target is from its URL, or 0.
func (v View) Playlist(ctx context.Context, streamName, file string, r Range, target int) (*hls.Response, Audience, error) {
	st, ok := parseStream(streamName)
	if !ok || !v.sight.includes(st.audience) || len(file) > maxFileName || target < 0 || target > int(maxTarget.Seconds()) {
		return nil, "", errGone
	}
	v.sight = Sight{true, true, true} // so that all who may see the stream share the result
	rendition := strings.Clone(strings.TrimSuffix(file, playlistSuffix))
	st = stream{Audience(strings.Clone(string(st.audience))), strings.Clone(st.generation)} // the URL may be long
	response, err := v.playlist(ctx, r, &st, variantKey{rendition, target}, func(w window, entries []entry, isComplete bool) []byte {
		var from millis
		if !r.From.IsZero() {
			from = w.from
		}
		return renderMedia(entries, rendition, from, seconds(target), isComplete)
	})
	return response, st.audience, err
}

// playlist returns the cached result of render, which is nil if there is no such playlist.
func (v View) playlist(ctx context.Context, r Range, only *stream, variant variantKey, render func(w window, entries []entry, isComplete bool) []byte) (*hls.Response, error) {
	key := viewKey{series: v.series, revision: v.room.Revision, sight: v.sight, variant: variant}
	if only != nil {
		key.stream = *only
	}
	if !r.From.IsZero() {
		key.from = max(millisOf(r.From), 1)
	}
	if !r.To.IsZero() {
		key.to = max(millisOf(r.To), 1)
	}
	if key.from != 0 && key.to.sub(key.from) > maxPlaylistLength+lengthTolerance {
		return nil, errLongPlaylist
	}
	response, err := shared(ctx, v, v.service.playlists, key, func(ctx context.Context, v View) (*hls.Response, int, error) {
		w, err := v.window(ctx, key.from, key.to, only)
		if err == nil {
			err = v.checkEnd(w.span, w.to)
		}
		if err != nil {
			return nil, 0, err
		}
		// A playlist without an end must keep growing, or players give up. Those that follow it get
		// the filler until they have seen it end.
		if last := w.chunks[len(w.chunks)-1].last; only != nil && key.to == 0 && (w.open || v.now.sub(last) < fillerTime) {
			w.span.to = max(w.span.to, last+1)
		}
		entries, isCut, err := v.entries(ctx, w.span, w.from, w.to)
		if err != nil {
			return nil, 0, err
		}
		if err := v.service.turn.acquire(ctx); err != nil {
			return nil, 0, err
		}
		defer v.service.turn.release()
		isComplete := !w.open || isCut || max(w.chunks[len(w.chunks)-1].last, w.span.to) >= w.to
		response := &hls.Response{Body: render(w, entries, isComplete)}
		if response.Body == nil {
			return nil, 0, errGone
		}
		return response, cap(response.Body) + cap(response.Gzip()), nil
	})
	if only == nil { // a media playlist is read with the sight of all callers
		err = v.explainEmpty(ctx, r, err)
	}
	return response, err
}

// window selects the part of a span for a playlist. from and to are 0 if they are absent. It
// lists more days than that part has only if those have no span.
func (v View) window(ctx context.Context, from, to millis, only *stream) (window, error) {
	switch {
	case from == 0 && to == 0:
		s, err := v.last(ctx, v.now.add(-maxPlaylistLength), only)
		if errors.Is(err, errEmpty) {
			s, err = v.last(ctx, v.cutoff, only)
		} else if err == nil && v.now.sub(s.to) > time.Minute {
			s, err = v.last(ctx, s.to.add(-maxPlaylistLength), only)
		}
		if err == nil && !s.hasFirstPiece() {
			err = v.checkStart(s, s.to.add(-maxPlaylistLength))
		}
		return window{s, s.to.add(-maxPlaylistLength), math.MaxInt64}, err
	case from == 0:
		from = to.add(-maxPlaylistLength)
	case to == 0:
		s, err := v.first(ctx, from, from.add(maxPlaylistLength), only)
		if errors.Is(err, errEmpty) {
			s, err = v.first(ctx, from, math.MaxInt64, only)
		}
		if err != nil {
			return window{}, err
		}
		from = max(from, s.from)
		to = from.add(maxPlaylistLength)
	}
	s, err := v.first(ctx, from, to, only)
	return window{s, max(from, s.from), to}, err
}

// usage sums up a rendition in some pieces.
type usage struct {
	name     string
	format   *format // the one that lasts longest, so not that of filler
	isShown  bool    // it is not always a duplicate of another
	duration time.Duration
	bytes    int64
	frames   int
	peak     int // bit/s

	durations map[*format]time.Duration
}

// usedRenditions returns the audio, and the video renditions that have at least half as much media
// as the most complete one.
func usedRenditions(entries []entry) (list []*usage) {
	var all []*usage
	byName := map[string]*usage{}
	var longest time.Duration
	for _, e := range entries {
		for i := range e.Media {
			m := &e.Media[i]
			u := byName[m.Rendition]
			if u == nil {
				u = &usage{name: m.Rendition, durations: map[*format]time.Duration{}}
				all, byName[u.name] = append(all, u), u
			}
			u.add(e, m)
			if u.isShown && !u.format.isAudio() {
				longest = max(longest, u.duration)
			}
		}
	}
	for _, u := range all {
		if u.format.isAudio() || (u.isShown || longest == 0) && 2*u.duration >= longest {
			list = append(list, u)
		}
	}
	return list
}

func (u *usage) add(e entry, m *media) {
	f := e.format(m)
	if !e.OffAir && m.Frames > 0 {
		u.durations[f] += e.Duration
	}
	if u.format == nil || u.durations[f] > u.durations[u.format] {
		u.format = f
	}
	u.isShown = u.isShown || !m.Hidden
	u.duration, u.bytes, u.frames = u.duration+e.Duration, u.bytes+m.Size, u.frames+m.Frames
	// The peak counts only long pieces (RFC 8216bis section 4.1).
	if 2*e.Duration >= time.Duration(e.index.Target)*time.Second {
		u.peak = max(u.peak, bitrate(m.Size, e.Duration))
	}
}

func (u *usage) variant(uri string) multivariant.Variant {
	average, track := bitrate(u.bytes, u.duration), u.format.Track
	v := multivariant.Variant{URI: uri, Codecs: u.format.Codecs, Peak: max(u.peak, average), Average: average, Width: track.Width, Height: track.Height}
	v.FrameRate = max(1, math.Round(float64(u.frames)/u.duration.Seconds()))
	if u.format.isAudio() {
		v.Channels = cmp.Or(track.Channels, 2)
	}
	return v
}

func bitrate(bytes int64, d time.Duration) int { return int(float64(8*bytes) / d.Seconds()) }
