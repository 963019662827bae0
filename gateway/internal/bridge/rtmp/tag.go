package rtmp

import (
	"bytes"
	"slices"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// Packet types of Enhanced RTMP. The first two are also those of AAC and H264 in FLV.
const (
	packetHeader          = 0 // a sequence header
	packetFrame           = 1
	packetFrameNoOffset   = 3 // video without a composition time offset
	packetAudioMultitrack = 5
	packetVideoMultitrack = 6
	packetModifier        = 7
)

// Layouts of a multitrack packet.
const (
	oneTrack   = 0
	manyCodecs = 2
)

const (
	maxHeaderSize = 64 << 10 // of a sequence header
	unknownCodec  = "unknown"
)

// tag is the part of an audio or video message that belongs to one track.
type tag struct {
	cursor // at the payload
	codec  string
	packet int
	track  int

	hasOthers bool // the message also has other tracks
}

// readEnhanced reads an Enhanced RTMP header after its first byte, which has the packet type.
// Of several tracks it selects the one with the lowest ID.
func (t *tag) readEnhanced(packet, multitrack int, codecs map[string]string) {
	if packet == packetModifier || packet == multitrack { // a small frame must not keep a large message in memory
		defer func() { t.rest = bytes.Clone(t.rest) }()
	}
	for packet == packetModifier {
		size := t.number(1) + 1
		if size == 256 {
			size = t.number(2) + 1
		}
		t.bytes(size)
		packet = t.number(1) & 15
	}
	if packet != multitrack {
		t.packet, t.codec = packet, codecs[string(t.bytes(4))]
		return
	}
	c := t.cursor
	header := c.number(1)
	t.packet = header & 15
	var codec string
	for layout, first := header>>4, true; first || len(c.rest) > 0; first = false {
		if first || layout == manyCodecs {
			codec = codecs[string(c.bytes(4))]
		}
		t.hasOthers = !first
		id := c.number(1)
		size := len(c.rest)
		if layout != oneTrack {
			size = c.number(3)
		}
		if payload := c.bytes(size); first || id < t.track {
			t.codec, t.track, t.rest = codec, id, payload
		}
	}
	t.failed = c.failed
}

// track is the state that audio and video have in common.
type track struct {
	seen   bool
	id     int
	codec  string         // as the tags state it
	format *bridge.Format // nil until known

	hasDropped bool // a frame of another track
}

// selects reports whether a tag has a payload for the track with the lowest ID so far. It forgets
// the format when the track or its codec changes.
func (t *track) selects(g *tag) (bool, error) {
	switch {
	case g.failed:
		return false, malformed("truncated audio or video message")
	case g.packet == packetHeader && len(g.rest) > maxHeaderSize:
		return false, malformed("a sequence header is larger than %d KiB", maxHeaderSize>>10)
	case t.seen && g.track > t.id:
		t.hasDropped = t.hasDropped || g.packet == packetFrame
		return false, nil
	case g.packet != packetHeader && g.packet != packetFrame:
		return false, nil
	case g.codec == "":
		g.codec = unknownCodec
	}
	if g.track != t.id || g.codec != t.codec {
		*t = track{seen: true, id: g.track, codec: g.codec}
	}
	t.hasDropped = t.hasDropped || g.hasOthers && g.packet == packetFrame
	return len(g.rest) > 0, nil
}

// setFormat keeps the pointer if f equals the current format.
func (t *track) setFormat(f bridge.Format) {
	old := t.format
	if old == nil || old.Codec != f.Codec || old.Rate != f.Rate || old.Channels != f.Channels || old.Color != f.Color ||
		!bytes.Equal(old.Config, f.Config) || !slices.EqualFunc(old.ParameterSets, f.ParameterSets, bytes.Equal) {
		for i, set := range f.ParameterSets { // or they would keep their whole message, which nobody counts
			f.ParameterSets[i] = bytes.Clone(set)
		}
		t.format = new(f)
	}
}
