package segmenter

import (
	"maps"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
)

const (
	// A piece ends before a keyframe if another GOP would take it beyond longestPiece, and otherwise
	// before the first later frame that is shown after all earlier ones. Only a single frame exceeds forcedCut,
	// which rounds to the target duration.
	longestPiece = TargetDuration + 100*time.Millisecond
	forcedCut    = TargetDuration + 450*time.Millisecond
	// maxJoinedGOP is the longest keyframe interval at which each segment begins with a keyframe.
	maxJoinedGOP = 32 * time.Second // 30 s by a wrong clock

	// From fullPiece bytes on, a piece ends at the next keyframe, and from maxPiece on at once.
	fullPiece, maxPiece = 8 << 20, 32 << 20
	maxPieceFrames      = 4096

	// The main video is delivered when it has this many ticks or bytes.
	fragmentTicks, fragmentBytes = cmaf.VideoRate, 1 << 20

	// dateTolerance is how far dates may be from the clock before they are corrected.
	dateTolerance = 100 * time.Millisecond
)

// openPiece is a piece that has begun. Once it has a Duration, it waits for the other renditions.
type openPiece struct {
	Piece
	video         *mediaBuilder // nil without video
	videoStart    time.Duration
	startsWithKey bool
	isJoined      bool          // it continues the segment of the piece before
	hasPicture    bool          // some video is the publisher's
	shown         time.Duration // the latest time of its pictures
}

// muxer cuts all renditions at the same times.
type muxer struct {
	sink     Sink
	epoch    time.Time
	timeline *timeline
	video    *videoFeed
	audio    *audioTrack

	last      Piece      // without media; before the first, one of no duration at the start
	open      *openPiece // nil between pieces
	fragments int
	lastKey   time.Duration
	formats   map[string]*cmaf.Format // of the last piece that began a segment

	// The room had no program from offAir to onAir, or since offAir if that is later.
	offAir, onAir time.Duration
}

// position returns the end of the pieces that are complete.
func (m *muxer) position() time.Duration { return m.last.Position + m.last.Duration }

// latestDate returns a date that no piece exceeds if it begins before a time.
func (m *muxer) latestDate(at time.Duration) time.Time {
	if p := m.open; p != nil && at-p.Position < TargetDuration {
		return p.Date.Add(shortest)
	}
	return m.last.Date.Add(max(at-m.last.Position, 0))
}

// advance writes what is ready. It no longer waits for a layer before the time overdue.
func (m *muxer) advance(overdue time.Duration) {
	for m.collect(0) {
		end := m.open.Position + m.open.Duration
		awaitsAudio := m.audio.exists() && m.audio.queue.end < end && (m.audio.end < end || end > overdue-maxWait)
		if awaitsAudio || end > overdue && slices.ContainsFunc(m.video.layers, func(l *layer) bool { return !l.isReady(end) }) {
			return
		}
		m.closePiece(0)
	}
}

// finish writes everything, up to the end of all tracks.
func (m *muxer) finish(end time.Duration) {
	for m.collect(end) {
		m.closePiece(end)
	}
}

// collect adds the main video to the open piece, and reports whether that has reached its end. final
// is the end of the generation, or 0 if more will come.
func (m *muxer) collect(final time.Duration) bool {
	if m.open != nil && m.open.Duration > 0 {
		return true
	}
	v, audioChange := &m.video.main, m.audio.queue.nextChange()
	if !v.exists() {
		return m.collectAudio(audioChange, final)
	}
	available := v.settled() - 1 // a frame's duration needs the time of the next
	if final > 0 {
		available = len(v.frames)
	}
	if available <= 0 {
		return false
	}
	if m.open == nil {
		m.openPiece()
		m.open.videoStart, m.open.startsWithKey = m.open.Position, v.frames[0].key
		if m.open.Number == 0 { // it may begin with audio
			m.open.videoStart = v.Times[0]
		}
		m.open.video = &mediaBuilder{rendition: MainVideo, format: v.frames[0].format, end: cmaf.VideoTicks(m.open.videoStart)}
	}
	p, n := m.open, 0
	for ; n < available; n++ {
		f, at, next := v.frames[n], v.Times[n], final
		if n+1 < len(v.frames) {
			next = v.Times[n+1]
		}
		endsShow := p.Position < m.offAir && at >= m.offAir && (f.key || f.filler) // the next publisher may have begun just before
		changes := audioChange > 0 && at >= audioChange || endsShow || !f.format.Equal(p.video.format)
		if p.video.count > 0 && (changes || m.isFullBefore(f, at, next)) {
			p.Duration = max(at-p.Position, shortest)
			p.Continues = !changes && !f.key && (p.startsWithKey || p.isJoined) && at-m.lastKey <= maxJoinedGOP
			break
		}
		m.deliverFragment()
		v.write(p.video, n, next)
		p.shown, p.hasPicture = max(p.shown, f.at), p.hasPicture || !f.filler
		if f.key {
			m.lastKey = at
		}
	}
	v.drop(n)
	if len(v.frames) == 0 {
		p.Duration = max(final-p.Position, shortest)
	}
	return p.Duration > 0
}

// deliverFragment passes the main video of the open piece to the sink, if there is enough of it.
func (m *muxer) deliverFragment() {
	if b := m.open.video; b.count > 0 && (b.end-b.fragment.Start >= fragmentTicks || b.pending >= fragmentBytes) {
		step := m.open.Piece
		step.Partial, step.Delivered = true, b.delivered
		step.Media = []Media{b.flush(m.nextFragment())}
		m.sink.Add(step)
	}
}

// isFullBefore reports whether the open piece ends before a frame that lasts from at to next.
func (m *muxer) isFullBefore(f frame, at, next time.Duration) bool {
	p := m.open
	age, size := at-p.Position, p.video.delivered+p.video.pending
	if f.key && (!p.startsWithKey || age+at-m.lastKey > longestPiece || size >= fullPiece) {
		return true
	}
	return age > longestPiece && p.shown < at || next-p.Position > forcedCut || size >= maxPiece || p.video.count >= maxPieceFrames
}

// collectAudio is collect for a generation without video.
func (m *muxer) collectAudio(change, final time.Duration) bool {
	start := m.position()
	end := start + TargetDuration
	for _, cut := range [...]time.Duration{change, m.offAir, final} {
		if cut > start {
			end = min(end, cut)
		}
	}
	if !m.audio.exists() || end > max(m.audio.end, final) {
		return false
	}
	m.openPiece()
	m.open.Duration = end - start
	m.video.main.end = end // where video that appears later begins
	return true
}

func (m *muxer) openPiece() {
	last := m.last
	p := Piece{Number: last.Number + 1, Joined: last.Joined, Position: m.position(), Date: last.Date.Add(last.Duration), Discontinuity: last.Discontinuity}
	// Dates follow the clock gradually, because the timeline follows the publisher's.
	if behind := m.epoch.Add(p.Position + m.timeline.lag()).Sub(p.Date); behind > maxStall {
		p.Date = p.Date.Add(behind)
	} else if behind.Abs() > dateTolerance && p.Position != m.offAir { // filler must not overlap the end of its span
		p.Date = p.Date.Add(min(max(behind, -last.Duration/2), last.Duration/slewDivisor))
	}
	if last.Continues {
		p.Joined++
	}
	m.open = &openPiece{Piece: p, isJoined: last.Continues}
}

// closePiece adds the other renditions to the open piece, and delivers it. final is as for collect.
func (m *muxer) closePiece(final time.Duration) {
	p := m.open
	end := p.Position + p.Duration
	builders := []*mediaBuilder{p.video}
	if p.video != nil {
		p.Delivered = p.video.delivered
		for _, l := range m.video.layers {
			builders = append(builders, l.take(p))
		}
	}
	if m.audio.exists() {
		audioEnd, pad := end, final == 0 || end < final-shortWait // the next owner may have the audio that is missing
		if final > 0 && end >= final {
			audioEnd = max(end, m.audio.queue.end)
		}
		builders = append(builders, m.audio.queue.take(p.Position, audioEnd, m.audio.format, pad))
	} else {
		m.audio.end = end // where audio that appears later begins
	}
	formats := map[string]*cmaf.Format{}
	for _, b := range builders {
		if b != nil {
			p.Media, formats[b.rendition] = append(p.Media, b.finish(m.nextFragment())), b.format
		}
	}
	if p.isJoined && formats[Audio] != nil && m.formats[Audio] != nil && !formats[Audio].Equal(m.formats[Audio]) {
		p.Joined, p.isJoined, p.Continues = p.Joined-1, false, false
	}
	if !p.isJoined {
		if m.formats != nil && !maps.EqualFunc(formats, m.formats, (*cmaf.Format).Equal) {
			p.Discontinuity++
		}
		m.formats = formats
	}
	p.OffAir = m.offAir > 0 && p.Position >= m.offAir && (m.onAir < m.offAir || end <= m.onAir) && !p.hasPicture
	m.sink.Add(p.Piece)
	m.last, m.open = p.Piece, nil
	m.last.Media = nil
}

func (m *muxer) nextFragment() int {
	m.fragments++
	return m.fragments
}
