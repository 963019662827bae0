package packager

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	partTarget = 335 * time.Millisecond
	// minPart is 85% of the target, the least for a part that does not end its segment
	// (RFC 8216bis section 4.4.4.9).
	minPart = 285 * time.Millisecond
	// defaultPart is the length of a part that no frame ends.
	defaultPart = 320 * time.Millisecond
	// shortestPart leaves room for a frame before the tolerance of the cut.
	shortestPart = 2 * cutTolerance

	// minSegment is the age from which a keyframe starts a segment: 1 s, less some jitter.
	minSegment = 950 * time.Millisecond
	// idleSegment is the length of a segment that could start anywhere.
	idleSegment = 6 * defaultPart
	// targetMargin keeps segments below the target duration, though audio frames overhang.
	targetMargin = 30 * time.Millisecond
	opusMargin   = 120 * time.Millisecond // the longest Opus packet

	// A segment is one block of memory, and large ones fragment the heap. It ends at a 64th of the
	// process's memory, within these bounds.
	minSegmentLimit, maxSegmentLimit = 8 << 20, 32 << 20

	// A part waits for media that is overdue by up to flowingGrace, or by stalledGrace if
	// the last part lacked it too.
	flowingGrace = 300 * time.Millisecond
	stalledGrace = 50 * time.Millisecond
	// A part waits for a stream that is up to maxSkew behind another, but for a rung only up
	// to maxRungSkew: a slow transcoder must not delay the source.
	maxSkew     = 2 * time.Second
	maxRungSkew = 500 * time.Millisecond
)

// videoOutput is a video rendition with its queue.
type videoOutput struct {
	*videoQueue
	rendition *rendition
	active    bool // it has joined the segments
}

// muxer cuts all renditions at the same times and writes their parts to a window.
type muxer struct {
	window *window
	video  []*videoOutput
	audio  *audioQueue // nil without audio
	sound  *rendition  // of audio

	at           time.Duration // the start of the next part
	segmentStart time.Duration
	maxSegment   time.Duration
	stop         time.Duration // where the last part ends; 0 until finish
	audioAwaited time.Duration // when a part last waited for the audio
	midGOP       bool          // the segment did not start at a keyframe
	rungsLead    bool          // the rungs have keyframes between the source's
}

// margin returns by how much a segment's video must stay below the target duration.
func (m *muxer) margin() time.Duration {
	if m.sound != nil && m.sound.Codec != frames.AAC {
		return opusMargin
	}
	return targetMargin
}

// begin starts the first segment, with all renditions so far.
func (m *muxer) begin(at time.Duration) {
	m.at, m.segmentStart = at, at
	for _, v := range m.video {
		v.active = true
		v.startAt(at)
	}
	m.joinAudio()
}

// joinAudio starts the audio, if it is new, with the segment that begins at m.at.
func (m *muxer) joinAudio() {
	if m.audio != nil && !m.audio.active {
		m.audio.active, m.audio.start, m.audio.end = true, m.audio.ticks(m.at), m.audio.ticks(m.at)
	}
	m.maxSegment = m.window.target - m.margin()
}

// advance writes the parts that are due and publishes them.
func (m *muxer) advance(now time.Duration) {
	if !m.ready(now) {
		return
	}
	m.window.update(func() {
		m.writePart()
		for m.ready(now) {
			m.writePart()
		}
	})
}

// ready reports whether every stream has delivered the next part or is not worth waiting for.
func (m *muxer) ready(now time.Duration) bool {
	horizon := m.at + partTarget
	var ahead time.Duration // of the stream that has come furthest
	if m.audio != nil {
		ahead = m.audio.Newest - horizon
	}
	for _, v := range m.video {
		ahead = max(ahead, v.Newest-horizon)
	}
	if m.audio != nil && !m.audio.complete(horizon) && ahead < maxSkew && !m.audio.Overdue(horizon+m.audio.grace(), now) {
		m.audioAwaited = now
		return false
	}
	sourceComplete := slices.ContainsFunc(m.video, func(v *videoOutput) bool { return !v.derived && v.complete(horizon) })
	return !slices.ContainsFunc(m.video, func(v *videoOutput) bool {
		skew := maxSkew
		if v.derived && sourceComplete {
			skew = maxRungSkew
		}
		switch {
		case !v.active || v.complete(horizon) || ahead >= skew:
			return false
		case v.idle > 0 || v.blank:
			return !v.Overdue(horizon+stalledGrace, now)
		}
		// After a stall of both, the video may be just behind the audio.
		return !v.Overdue(horizon+flowingGrace, now) || now-m.audioAwaited < flowingGrace
	})
}

// lead returns the rendition whose frames decide the next cut, or nil if none has frames.
func (m *muxer) lead() (lead *videoOutput) {
	horizon, best := m.at+partTarget, 0
	for _, v := range m.video {
		if !v.active || !v.has(horizon) {
			continue
		}
		score := 1
		if v.derived == m.rungsLead {
			score++
		}
		if v.complete(horizon) {
			score += 2
		}
		if score > best {
			lead, best = v, score
		}
	}
	return lead
}

// writePart writes the next part of every rendition.
func (m *muxer) writePart() {
	horizon, lead := m.at+partTarget, m.lead()
	fills, changed := m.planFills()
	startsWithKey := lead != nil && lead.frames[0].key
	if changed || startsWithKey && lead.Times[0] >= m.earliestCut() {
		m.endSegment()
	}
	if changed {
		m.window.discontinuity()
	}
	first := m.at == m.segmentStart
	if first {
		m.midGOP = lead != nil && (!startsWithKey || lead.Times[0] < m.at-minPart)
		for _, v := range m.video {
			if !v.active {
				v.startAt(m.at)
				v.active = v.has(horizon)
			}
		}
		m.joinAudio()
	}
	end, last := m.partEnd(lead)
	for _, v := range m.video {
		if kind, ok := fills[v]; ok {
			m.window.add(v.rendition, m.at, v.fill(kind, m.at, end, first))
		} else if v.active {
			m.window.add(v.rendition, m.at, v.take(m.at, end))
		}
	}
	if m.audio != nil && m.audio.active {
		m.audio.place(end, first)
		m.writeAudio(false)
	}
	m.at = end
	if last || m.window.hasFullSegment() {
		m.endSegment()
	}
}

// planFills chooses the filler of each rendition without frames for the next part, and
// reports whether any rendition changes its format there.
func (m *muxer) planFills() (fills map[*videoOutput]fillKind, changed bool) {
	horizon := m.at + partTarget
	fills = make(map[*videoOutput]fillKind)
	for _, v := range m.video {
		next := v.format
		switch {
		case !v.active:
		case v.has(horizon):
			next = v.frames[0].format
		default:
			fills[v] = v.fillKind(slices.ContainsFunc(m.video, func(o *videoOutput) bool {
				return o.active && o.has(horizon) && o.codec == v.codec
			}))
			if fills[v] == fillBlack {
				next = v.prepareBlack()
			}
		}
		changed = changed || v.format != nil && next != v.format
	}
	return fills, changed
}

// earliestCut returns the time from which a keyframe starts a new segment.
func (m *muxer) earliestCut() time.Duration {
	if m.midGOP {
		return m.segmentStart + minPart
	}
	return m.segmentStart + minSegment
}

// partEnd returns where the next part ends, and whether its segment ends there too.
func (m *muxer) partEnd(lead *videoOutput) (end time.Duration, last bool) {
	limit := min(m.at+partTarget, m.segmentStart+m.maxSegment)
	if m.stop > 0 {
		limit = min(limit, max(m.stop, m.at+shortestPart))
	}
	end = min(m.at+defaultPart, limit)
	if lead != nil {
		if i, _ := slices.BinarySearch(lead.Times, limit+1); i > 0 && lead.Times[i-1] >= m.at+minPart {
			end = lead.Times[i-1]
		}
		if at, ok := lead.keyBetween(max(m.earliestCut(), m.at+cutTolerance), limit); ok {
			end, last = at, true
		}
	} else if end-m.segmentStart >= idleSegment {
		last = !slices.ContainsFunc(m.video, func(v *videoOutput) bool { return !v.still.IsEmpty() && v.idle < replayAfter })
	}
	for _, v := range m.video {
		if !v.active {
			continue
		}
		n := min(v.sameFormat(), v.framesToFill(m.window.segmentLimit-v.rendition.openSize()))
		if n < len(v.Times) && v.Times[n] < end-cutTolerance {
			end, last = min(end, max(v.Times[n], m.at+shortestPart)), true
		}
	}
	return end, last || end+shortestPart > m.segmentStart+m.maxSegment
}

func (m *muxer) writeAudio(all bool) {
	for _, f := range m.audio.take(all) {
		m.window.add(m.sound, m.audio.duration(f.start), f)
	}
}

// finish writes the B-frames that the published frames still lack, and ends the segment.
func (m *muxer) finish() {
	for _, v := range m.video {
		if v.active {
			m.stop = max(m.stop, v.earliestEnd())
		}
	}
	if m.audio != nil {
		m.audio.replaced = func(time.Duration) {} // audio that is missing now is not late
	}
	for m.at+cutTolerance < m.stop {
		m.writePart()
	}
	m.endSegment()
}

// endSegment ends the open segment, if it has a part.
func (m *muxer) endSegment() {
	if m.at == m.segmentStart {
		return
	}
	if m.audio != nil {
		m.writeAudio(true)
	}
	m.window.endSegment()
	m.segmentStart = m.at
}
