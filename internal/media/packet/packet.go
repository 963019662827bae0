// Package packet defines an RTP packet as the node keeps it, and the source that it comes from.
package packet

import (
	"encoding/binary"
	"hash/maphash"
	"sync/atomic"
	"time"
)

// ExtensionKind names an RTP header extension (RFC 8285) that the gateway knows.
type ExtensionKind uint8

// The header extensions that are forwarded or written by the gateway. Nodes use these numbers
// as IDs between them.
const (
	ExtensionMID            ExtensionKind = iota + 1 // urn:ietf:params:rtp-hdrext:sdes:mid
	ExtensionTransportCC                             // transport-wide sequence number
	ExtensionAudioLevel                              // urn:ietf:params:rtp-hdrext:ssrc-audio-level
	ExtensionOrientation                             // urn:3gpp:video-orientation
	ExtensionAbsCaptureTime                          // abs-capture-time
	ExtensionPlayoutDelay                            // playout-delay
	ExtensionColorSpace                              // color-space
)

// ExtensionKinds is one more than the highest ExtensionKind.
const ExtensionKinds = ExtensionColorSpace + 1

// IsForwarded reports whether viewers get the publisher's value. The other kinds have a
// meaning only on one transport.
func (k ExtensionKind) IsForwarded() bool { return k >= ExtensionAudioLevel && k < ExtensionKinds }

// HeaderExtension is one header extension element of an incoming packet.
type HeaderExtension struct {
	Kind  ExtensionKind
	Value []byte
}

// Packet is an RTP packet as its publisher sent it. It is shared by all viewers and
// must not be modified once it has been passed to a Stream.
type Packet struct {
	// Seq is the extended sequence number within the source; a gap is a missing packet.
	// The low 16 bits match the wire unless the source has inserted packets. Seq is at
	// least 1<<16, so that nearby numbers can be computed without underflow.
	Seq       uint64
	Timestamp uint32 // RTP timestamp as received, in units of the clock rate
	Marker    bool
	Key       bool // first packet of a keyframe (video only)
	// PictureID and TL0 are the payload offsets of the VP8 or VP9 picture ID and
	// TL0PICIDX, or 0 if absent.
	PictureID, TL0 uint8
	Payload        []byte
	// Extensions holds the header extensions to forward, in the order received. Most
	// packets have none.
	Extensions []HeaderExtension
	Arrived    time.Time
	// Redundant holds the Opus packets Seq-1, Seq-2 and so on, which are sent with
	// Payload to viewers that use RED.
	Redundant []Block
	// MarkerAdded is set on a copy that has Marker although Source.Packet returns it without,
	// as when a viewer's frames end at a lower spatial layer.
	MarkerAdded bool

	// sum caches the checksum; it is 0 until first needed. Its type must not be copied,
	// which keeps a copy of the packet from inheriting it.
	sum atomic.Uint32
}

// Block is the payload of an earlier packet that a later one repeats (RFC 2198).
type Block struct {
	Age     uint32 // timestamp offset from the later packet
	Payload []byte
}

// Extension returns the value of the packet's first header extension of a kind, or nil.
func (p *Packet) Extension(kind ExtensionKind) []byte {
	for _, e := range p.Extensions {
		if e.Kind == kind {
			return e.Value
		}
	}
	return nil
}

// CopyTo makes q a shallow copy of p. q must be new and not yet shared.
func (p *Packet) CopyTo(q *Packet) {
	q.Seq, q.Timestamp, q.Marker, q.Key, q.Arrived = p.Seq, p.Timestamp, p.Marker, p.Key, p.Arrived
	q.PictureID, q.TL0 = p.PictureID, p.TL0
	q.Payload, q.Extensions, q.Redundant = p.Payload, p.Extensions, p.Redundant
}

// checksumSeed makes checksums unpredictable to publishers.
var checksumSeed = maphash.MakeSeed()

// Checksum returns a nonzero hash of every field that affects the bytes sent.
func (p *Packet) Checksum() uint32 {
	if sum := p.sum.Load(); sum != 0 {
		return sum
	}
	var fixed [5]byte
	binary.BigEndian.PutUint32(fixed[:], p.Timestamp)
	if p.Marker {
		fixed[4] = 1
	}
	sum := maphash.Bytes(checksumSeed, p.Payload) ^ maphash.Bytes(checksumSeed, fixed[:])*3
	for i, e := range p.Extensions {
		sum = sum*31 + maphash.Bytes(checksumSeed, e.Value) + uint64(e.Kind) + uint64(i)
	}
	sum = sumBlocks(sum, p.Redundant)
	short := max(1, uint32(sum>>32))
	p.sum.Store(short)
	return short
}

// sumBlocks extends the checksum of a packet to its blocks.
func sumBlocks(sum uint64, blocks []Block) uint64 {
	for _, b := range blocks {
		sum = sum*31 + maphash.Bytes(checksumSeed, b.Payload)
		sum = sum*31 + maphash.Comparable(checksumSeed, b.Age)
	}
	return sum
}
