// Package ts reads and writes MPEG-TS, which SRT and some RTSP servers carry.
package ts

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

const (
	// PacketSize is the bytes of a transport stream packet.
	PacketSize = 188
	syncByte   = 0x47
	// Limits in bytes of what precedes the first program map: packets, and anything else.
	maxEarly   = 4 << 20
	maxGarbage = 64 << 10
	// maxFrames is how many frames one packet may complete, with those that preceded the program map.
	maxFrames = 16384
)

var (
	errNotTS    = fmt.Errorf("%w: it is not MPEG-TS with audio or video", bridge.ErrMalformed)
	errTooMany  = fmt.Errorf("%w: more than %d frames at once", bridge.ErrMalformed, maxFrames)
	errTooLarge = fmt.Errorf("%w: a video frame exceeds 8 MiB, or an audio packet 128 KiB", bridge.ErrMalformed)
)

// Demuxer extracts one audio and one video track of the first program from MPEG-TS (ISO/IEC
// 13818-1). Unlike astits, it stores nothing of other PIDs and limits the rest. The zero value is ready.
type Demuxer struct {
	rest    []byte // an incomplete packet
	synced  bool
	garbage int
	early   bridge.Partial // packets before the first program map

	pat, pmt        section
	program, pmtPID uint16
	tracks          []*track
	unknown         []uint16 // the PIDs of unknown type, if the program has no video track
	listed          []stream // the audio and video of the program map, selected or not
	dropped         bridge.Tracks

	clock  clock // shared, so that both tracks wrap alike
	frames []bridge.Frame
	err    error
}

// Size returns the bytes of the buffers that can be large.
func (d *Demuxer) Size() int {
	n := d.early.Cap()
	for _, t := range d.tracks {
		n += t.data.Cap()
	}
	return n
}

// packet is a transport stream packet that has a payload.
type packet struct {
	pid           uint16
	counter       byte
	start         bool // a PES packet or section begins
	discontinuity bool // the counter may jump
	stuffed       bool // the payload is shorter than it could be
	payload       []byte
}

// startsVideo reports whether a PES packet with the stream ID of video begins (table 2-22).
func (p packet) startsVideo() bool {
	return p.start && len(p.payload) > 3 && string(p.payload[:3]) == startCode && p.payload[3]&0xf0 == 0xe0
}

// startsAudio is like startsVideo for MPEG audio, AAC and G.711.
func (p packet) startsAudio() bool {
	return p.start && len(p.payload) > 3 && string(p.payload[:3]) == startCode && p.payload[3]&0xe0 == 0xc0
}

// Write takes the next bytes of the stream. The caller then calls Next until it has no frame.
func (d *Demuxer) Write(b []byte) error {
	if len(d.rest) > 0 {
		b = slices.Concat(d.rest, b)
	}
	for len(b) > 0 && d.err == nil {
		d.synced = b[0] == syncByte && (d.synced || len(b) <= PacketSize || b[PacketSize] == syncByte)
		if !d.synced {
			b = b[1:]
			d.garbage++
			continue
		}
		if len(b) < PacketSize {
			d.synced = false // the sync byte may be part of garbage
			break
		}
		d.route(b[:PacketSize])
		b = b[PacketSize:]
	}
	d.rest = append(d.rest[:0], b...)
	if d.tracks == nil && (d.garbage > maxGarbage || d.early.Len() > maxEarly) {
		return errNotTS
	}
	return d.err
}

// End completes the last frames. It returns cause, unless the stream was malformed.
func (d *Demuxer) End(cause error) error {
	if d.tracks == nil && d.garbage+d.early.Len()+len(d.rest) > 0 {
		return errNotTS
	}
	for _, t := range d.tracks {
		t.flush()
	}
	return cmp.Or(d.err, cause)
}

// Announced returns the tracks of the program map.
func (d *Demuxer) Announced() (kinds bridge.Tracks) {
	for _, t := range d.tracks {
		kinds.Audio, kinds.Video = kinds.Audio || !t.video, kinds.Video || t.video
	}
	return kinds
}

// Dropped returns the kinds of the other tracks, of any program, whose packets have arrived.
func (d *Demuxer) Dropped() bridge.Tracks { return d.dropped }

// Next removes and returns the oldest complete frame.
func (d *Demuxer) Next() (f bridge.Frame, ok bool) {
	if len(d.frames) == 0 {
		return f, false
	}
	f, d.frames[0] = d.frames[0], f
	d.frames = d.frames[1:]
	return f, true
}

func (d *Demuxer) route(b []byte) {
	switch p, ok := parsePacket(b); {
	case d.err != nil:
	case ok && p.pid == 0:
		d.pat.write(p, d.readPAT)
	case ok && p.pid == d.pmtPID:
		d.pmt.write(p, d.readPMT)
		if early := d.early; d.tracks != nil {
			d.early = bridge.Partial{}
			for stored := range slices.Chunk(early.Bytes(), PacketSize) {
				d.route(stored)
			}
		}
	case ok && p.startsVideo() && slices.Contains(d.unknown, p.pid):
		t := newTrack(d, stream{pid: p.pid, video: true, codec: unknownVideo})
		d.tracks, d.unknown = append(d.tracks, t), nil
		t.write(p)
	case d.tracks == nil:
		d.early.Append(b, min(d.early.Len(), bridge.BlockSize))
	case ok:
		isSelected := false
		for _, t := range d.tracks {
			if t.pid == p.pid {
				isSelected = true
				t.write(p)
			}
		}
		if !isSelected {
			d.drop(p)
		}
	}
}

// drop notes the kind of a packet that belongs to no selected track. Only the program map reveals
// the kind of private data, such as Opus and AC-3.
func (d *Demuxer) drop(p packet) {
	isAudio := p.startsAudio()
	isVideo := p.startsVideo()
	if i := slices.IndexFunc(d.listed, func(s stream) bool { return s.pid == p.pid }); i >= 0 {
		isVideo = d.listed[i].video
		isAudio = !isVideo
	}
	d.dropped.Audio = d.dropped.Audio || isAudio
	d.dropped.Video = d.dropped.Video || isVideo
}

// parsePacket is not ok for a packet that is damaged, scrambled or empty (section 2.4.3.2).
func parsePacket(b []byte) (p packet, ok bool) {
	p = packet{pid: readPID(b[1:]), counter: b[3] & 0x0f, start: b[1]&0x40 != 0, payload: b[4:]}
	if b[3]&0x20 != 0 { // an adaptation field
		length, flags, used := int(b[4]), b[5], 1
		if 5+length >= PacketSize {
			return p, false
		}
		if length == 0 {
			flags = 0
		}
		if flags&0x10 != 0 {
			used += 6 // the PCR
		}
		p.payload, p.discontinuity, p.stuffed = b[5+length:], flags&0x80 != 0, flags == 0 || flags&0x0f == 0 && length > used
	}
	return p, b[1]&0x80 == 0 && b[3]&0xd0 == 0x10
}
