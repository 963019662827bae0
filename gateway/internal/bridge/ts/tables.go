package ts

import (
	"encoding/binary"
	"slices"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// section collects the table sections of one PID (ISO/IEC 13818-1 section 2.4.4). Their length
// field limits them to 4 KiB.
type section struct{ data []byte }

// write calls read with each intact section that applies now. It has at least 8 bytes, and no CRC.
func (s *section) write(p packet, read func([]byte)) {
	tail, head := p.payload, []byte(nil)
	if p.start {
		pointer := min(1+int(tail[0]), len(tail))
		tail, head = tail[1:pointer], tail[pointer:]
	}
	if len(s.data) > 0 {
		s.add(tail, read)
	}
	if p.start {
		s.data = nil
		s.add(head, read)
	}
}

func (s *section) add(b []byte, read func([]byte)) {
	for s.data = append(s.data, b...); len(s.data) >= 3; {
		n := 3 + readLength(s.data[1:])
		if n > len(s.data) {
			return
		}
		if n >= 12 && s.data[5]&1 != 0 && checksum(s.data[:n]) == 0 {
			read(s.data[:n-4])
		}
		s.data = s.data[n:]
	}
}

// checksum is the CRC of Annex A, whose bit order hash/crc32 does not have.
func checksum(b []byte) uint32 {
	crc := ^uint32(0)
	for _, c := range b {
		crc ^= uint32(c) << 24
		for range 8 {
			crc = crc<<1 ^ (crc>>31)*0x04c11db7
		}
	}
	return crc
}

func readPID(b []byte) uint16 { return binary.BigEndian.Uint16(b) & 0x1fff }
func readLength(b []byte) int { return int(binary.BigEndian.Uint16(b) & 0x0fff) }

// readPAT selects the first program of the program association table.
func (d *Demuxer) readPAT(b []byte) {
	if table, number := b[0], b[6]; table != 0 || number != 0 {
		return
	}
	for b = b[8:]; len(b) >= 4; b = b[4:] {
		if program := binary.BigEndian.Uint16(b); program != 0 { // 0 is the network table
			d.program, d.pmtPID = program, readPID(b[2:])
			return
		}
	}
}

// readPMT selects the first supported track of each kind in a program map table, or else the
// first. Unchanged ones keep their state.
func (d *Demuxer) readPMT(b []byte) {
	if b[0] != 2 || len(b) < 12 || binary.BigEndian.Uint16(b[3:]) != d.program {
		return
	}
	var tracks []*track
	d.unknown = nil
	d.listed = d.listed[:0]
	for b = b[min(12+readLength(b[10:]), len(b)):]; len(b) >= 5; {
		n := min(5+readLength(b[3:]), len(b))
		s := describe(b[0], b[5:n])
		s.pid, b = readPID(b[1:]), b[n:]
		if s.codec == "" {
			d.unknown = append(d.unknown, s.pid)
			if i := slices.IndexFunc(d.tracks, func(t *track) bool { return t.pid == s.pid && t.codec == unknownVideo }); i >= 0 {
				s = d.tracks[i].stream
			}
		} else {
			d.listed = append(d.listed, s)
		}
		if s.isSupported() {
			tracks = slices.DeleteFunc(tracks, func(t *track) bool { return t.video == s.video && !t.isSupported() })
		}
		if s.codec == "" || slices.ContainsFunc(tracks, func(t *track) bool { return t.video == s.video }) {
			continue
		}
		if i := slices.IndexFunc(d.tracks, func(t *track) bool { return t.stream == s }); i >= 0 {
			tracks = append(tracks, d.tracks[i])
		} else {
			tracks = append(tracks, newTrack(d, s))
		}
	}
	if slices.ContainsFunc(tracks, func(t *track) bool { return t.video }) {
		d.unknown = nil
	}
	if tracks != nil {
		d.tracks = tracks
	}
}

// unknownVideo is the codec of video that only its PES packets reveal. ffmpeg lists MJPEG, VP8 and
// VP9 as private data.
const unknownVideo = "unknown video"

// stream is an entry of a program map.
type stream struct {
	pid      uint16
	video    bool
	codec    string // "" if it is neither audio nor video
	latm     bool   // of AAC
	channels int    // of Opus
}

func (s stream) isSupported() bool {
	return slices.Contains([]string{frames.H264, frames.H265, bridge.AAC, bridge.MP3, frames.Opus}, s.codec)
}

func describe(streamType byte, descriptors []byte) stream {
	switch streamType {
	case 0x1b:
		return stream{video: true, codec: frames.H264}
	case 0x24:
		return stream{video: true, codec: frames.H265}
	case 0x01, 0x02:
		return stream{video: true, codec: "MPEG-2"}
	case 0x10:
		return stream{video: true, codec: "MPEG-4"}
	case 0x21:
		return stream{video: true, codec: "JPEG 2000"}
	case 0x32:
		return stream{video: true, codec: "JPEG XS"}
	case 0x33:
		return stream{video: true, codec: "H266"}
	case 0xea:
		return stream{video: true, codec: "VC-1"}
	case 0x03, 0x04:
		return stream{codec: bridge.MP3}
	case 0x0f, 0x11:
		return stream{codec: bridge.AAC, latm: streamType == 0x11}
	case 0x81:
		return stream{codec: "AC-3"}
	case 0x87:
		return stream{codec: "E-AC-3"}
	case 0x06:
		return describePrivate(descriptors)
	}
	return stream{}
}

// describePrivate finds the codec of private data in its descriptors.
func describePrivate(b []byte) (s stream) {
	const registration, ac3, eac3, dts, extension = 0x05, 0x6a, 0x7a, 0x7b, 0x7f
	channels := 2
	for ; len(b) >= 2 && len(b) >= 2+int(b[1]); b = b[2+int(b[1]):] {
		tag, body, name := b[0], b[2:2+int(b[1])], ""
		if tag == registration && len(body) >= 4 {
			name = string(body[:4])
		}
		switch {
		case name == "Opus":
			s = stream{codec: frames.Opus}
		case tag == extension && len(body) >= 2 && body[0] == 0x80:
			channels = int(body[1])
		case name == "AV01":
			s = stream{video: true, codec: "AV1 in MPEG-TS"}
		case name == "BSSD":
			s = stream{codec: "SMPTE 302M"}
		case tag == ac3:
			s = stream{codec: "AC-3"}
		case tag == eac3:
			s = stream{codec: "E-AC-3"}
		case tag == dts:
			s = stream{codec: "DTS"}
		}
	}
	s.channels = channels
	if s.codec == frames.Opus && channels != 1 && channels != 2 {
		s.codec = "multichannel Opus"
	}
	return s
}
