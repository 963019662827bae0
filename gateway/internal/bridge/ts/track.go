package ts

import (
	"bytes"
	"encoding/binary"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

const (
	maxAudioPES = 128 << 10
	// fullPES is the size from which a PES packet may end only because its length has 16 bits.
	fullPES = 65000
)

// track assembles the PES packets of one PID into frames. It drops a frame that lacks a packet.
type track struct {
	stream
	demuxer *Demuxer
	format  *bridge.Format
	audio   audioSplitter

	counter  byte
	previous []byte // the last payload, to recognize a duplicate

	inHeader bool
	header   []byte
	open     bool // payloads are added to data
	length   int  // of the PES packet's payload; 0 if it is not stated
	missing  int  // bytes of that length
	data     bridge.Partial
	pts, dts time.Duration
	untimed  bool // the PES packet has no PTS
	cadence  cadence

	// Only the next frame proves that a video frame has ended. To save that delay, the end of a PES
	// packet, seen by its length or by stuffing, is trusted once it was right and until it is wrong.
	atEnd, endWasRight, endWasWrong bool
}

func newTrack(d *Demuxer, s stream) *track {
	return &track{stream: s, demuxer: d, format: &bridge.Format{Video: s.video, Codec: s.codec}, audio: audioSplitter{stream: s}}
}

func (t *track) write(p packet) {
	if !t.checkCounter(p) {
		return
	}
	b := p.payload
	if p.start {
		t.inHeader, t.header = true, t.header[:0]
	}
	if t.inHeader {
		t.header = append(t.header, b...)
		if len(t.header) < 9 || len(t.header) < 9+int(t.header[8]) {
			return
		}
		n := 9 + int(t.header[8])
		t.begin(t.header[:n], t.header[n:])
		t.inHeader, b = false, t.header[n:]
	}
	t.endWasWrong = t.endWasWrong || t.atEnd
	if !t.open {
		return
	}
	t.atEnd = p.stuffed
	if t.length > 0 {
		b = b[:min(len(b), t.missing)]
		t.missing -= len(b)
		t.atEnd = t.missing == 0 && t.length < fullPES
	}
	if n := t.data.Len() + len(b); n > bridge.MaxFrameSize || !t.video && n > maxAudioPES {
		t.demuxer.err = errTooLarge
		return
	}
	t.data.Append(b, min(t.data.Len(), bridge.BlockSize))
	if t.atEnd && (t.endWasRight && !t.endWasWrong || !t.video && t.length > 0) {
		t.flush()
	}
}

// checkCounter handles a loss before p, and returns false if p is a duplicate.
func (t *track) checkCounter(p packet) bool {
	if p.counter == t.counter && bytes.Equal(p.payload, t.previous) {
		return false
	}
	if p.counter != (t.counter+1)&0x0f && !p.discontinuity {
		if t.atEnd && !t.endWasWrong {
			t.flush()
		}
		t.discard()
	}
	t.counter, t.previous = p.counter, append(t.previous[:0], p.payload...)
	return true
}

func (t *track) discard() {
	t.inHeader, t.open, t.atEnd, t.audio.rest = false, false, false, nil
	t.data.Reset()
}

// begin reads a PES header (ISO/IEC 13818-1 section 2.4.3.6).
func (t *track) begin(h, payload []byte) {
	if string(h[:3]) != startCode {
		t.discard()
		return
	}
	pts, dts, timed := t.pts, t.dts, h[7]&0x80 != 0 && len(h) >= 14
	if timed {
		pts = t.readTime(h[9:])
		dts = pts
		if h[7]&0x40 != 0 && len(h) >= 19 {
			dts = t.readTime(h[14:])
		}
		t.cadence.observe(dts)
	} else if t.cadence.pictures > 0 && startsWithDelimiter(payload, t.codec) {
		step := t.cadence.next()
		pts, dts, timed = pts+step, dts+step, true
	}
	// A video frame may continue in PES packets that have the same time or none.
	if !t.video || timed && (pts != t.pts || !t.open && !t.atEnd) {
		t.endWasRight = t.endWasRight || t.atEnd
		t.flush()
		t.open, t.atEnd, t.pts, t.dts, t.untimed = true, false, pts, dts, !timed
	}
	t.length = max(0, 6+int(binary.BigEndian.Uint16(h[4:]))-len(h))
	t.missing = t.length
}

func (t *track) readTime(b []byte) time.Duration {
	ticks := int64(b[0]>>1&7)<<30 | int64(binary.BigEndian.Uint16(b[1:])>>1)<<15 | int64(binary.BigEndian.Uint16(b[3:])>>1)
	return t.demuxer.clock.sinceFirst(ticks)
}

// flush passes the frames in t.data to the demuxer.
func (t *track) flush() {
	defer t.data.Reset()
	d, data := t.demuxer, t.data.Bytes()
	t.open = false
	if len(data) == 0 || t.missing > 0 {
		return
	}
	f := bridge.Frame{Format: t.format, PTS: t.pts, DTS: t.dts}
	switch t.codec {
	case frames.H264, frames.H265:
		f.Data, f.Key = fromAnnexB(data, t.codec == frames.H265)
		if len(f.Data) > bridge.MaxFrameSize {
			d.err = errTooLarge
		} else if len(f.Data) > 0 {
			d.frames = append(d.frames, f)
		}
	case bridge.AAC, bridge.MP3, frames.Opus:
		d.frames = t.audio.split(d.frames, data, t.pts, !t.untimed)
	default:
		d.frames = append(d.frames, f)
	}
	if len(d.frames) > maxFrames {
		d.err = errTooMany
	}
}

// startCode begins a PES packet.
const startCode = "\x00\x00\x01"

// fromAnnexB returns the NAL units of b with length prefixes, except delimiters and filler data.
func fromAnnexB(b []byte, h265 bool) (data []byte, key bool) {
	data = make([]byte, 0, len(b)+16)
	for unit := range nalu.AnnexB(b) {
		kind := nalu.H264Type(unit)
		skip, randomAccess := kind == 9 || kind == 12, kind == 5
		if h265 {
			kind := nalu.H265Type(unit)
			skip, randomAccess = kind == 35 || kind == 38, kind >= 16 && kind <= 21
		}
		key = key || randomAccess
		if !skip {
			data = nalu.Append(data, unit)
		}
	}
	return data, key
}
