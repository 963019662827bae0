package frames_test

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

// clip is a sequence of encoded frames and their packetization.
type clip struct {
	name     string
	codec    webrtc.RTPCodecCapability
	frames   []clipFrame
	payloads func(clipFrame) [][]byte
	step     uint32   // between timestamps
	times    []uint32 // of the frames; if nil, they are one step apart
}

type clipFrame struct {
	sent []byte // input of the payloader
	want []byte // expected Frame.Data
	key  bool
}

// Headers from real encoders, in hexadecimal. The VPS and the PPS are cut off after
// their IDs.
const (
	avcSPS      = "6742c01f8c8d40501e900f08846a"
	avcSets     = avcSPS + " 68ce "
	hevcSPS     = "42010101600000030090000003000003003fa00502016965959a4932bc05a020000003002000000300a1"
	hevcSets    = "40010c " + hevcSPS + " 4401c1 "
	vp8Key      = "909c009d012a800268010047"
	vp9Key      = "824983420027f016760a3824"
	av1Sequence = "0000000cc4ff673ebe6010"
)

// hold is the default of Config.Hold.
const hold = 400 * time.Millisecond

// newClip returns an empty clip that uses pion's payloader with small packets.
func newClip(codec string) *clip {
	c := &clip{name: codec, codec: webrtc.RTPCodecCapability{MimeType: "video/" + codec, ClockRate: 90000}, step: 3000}
	switch codec {
	case frames.Opus:
		c.codec, c.step = webrtc.RTPCodecCapability{MimeType: "audio/opus", ClockRate: 48000, Channels: 2}, 960
	case frames.PCMU, frames.PCMA, frames.G722:
		c.codec, c.step = webrtc.RTPCodecCapability{MimeType: "audio/" + codec, ClockRate: 8000}, 160
	}
	payloader := map[string]rtp.Payloader{
		frames.H264: &codecs.H264Payloader{},
		frames.H265: &codecs.H265Payloader{},
		frames.VP8:  &codecs.VP8Payloader{EnablePictureID: true},
		frames.VP9:  &codecs.VP9Payloader{},
		frames.AV1:  &codecs.AV1Payloader{},
		frames.Opus: &codecs.OpusPayloader{},
		frames.PCMU: &codecs.G711Payloader{},
		frames.PCMA: &codecs.G711Payloader{},
		frames.G722: &codecs.G722Payloader{},
	}[codec]
	c.payloads = func(p clipFrame) [][]byte { return payloader.Payload(200, p.sent) }
	return c
}

func (c *clip) video() bool { return strings.HasPrefix(c.codec.MimeType, "video/") }

func unhex(text string) []byte {
	b, err := hex.DecodeString(text)
	if err != nil {
		panic(err)
	}
	return b
}

// prefixed builds a length-prefixed frame from NAL units in hexadecimal.
func prefixed(nals string) (b []byte) {
	for nal := range strings.FieldsSeq(nals) {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(nal)/2)), unhex(nal)...)
	}
	return b
}

func read(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.FromSlash(name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// annexB splits a stream with start codes into its NAL units.
func annexB(b []byte) (nals [][]byte) {
	for part := range bytes.SplitSeq(b, []byte{0, 0, 1}) {
		part = bytes.TrimRight(part, "\x00")
		if len(part) > 0 {
			nals = append(nals, part)
		}
	}
	return nals
}

// h264Clip reads an Annex B file and splits it into access units.
func h264Clip(t testing.TB, name string) *clip {
	t.Helper()
	c := newClip(frames.H264)
	c.name = filepath.Base(name)
	var p clipFrame
	sliced := false
	for _, nal := range annexB(read(t, name)) {
		kind := nal[0] & 0x1f
		slice := kind == 1 || kind == 5
		if sliced && (!slice || nal[1]&0x80 != 0) {
			c.frames, p, sliced = append(c.frames, p), clipFrame{}, false
		}
		sliced = sliced || slice
		p.key = p.key || kind == 5
		p.sent = append(append(p.sent, 0, 0, 0, 1), nal...)
		p.want = append(binary.BigEndian.AppendUint32(p.want, uint32(len(nal))), nal...)
	}
	c.frames = append(c.frames, p)
	return c
}

// syntheticClip returns a clip with real headers and filler data. H264 and H265 frames
// have two slices.
func syntheticClip(codec string) *clip {
	c := newClip(codec)
	for i := range 60 {
		p := clipFrame{key: i%8 == 0 || !c.video()}
		either := func(key, delta string) string { return map[bool]string{true: key, false: delta}[p.key] }
		filler := hex.EncodeToString(bytes.Repeat([]byte{byte(i + 1)}, 50+(i+9)*37%600))
		text := filler[:2*(1+i%50)]
		switch codec {
		case frames.H264:
			text = either(avcSets+"6588", "4188") + filler + either(" 6548", " 4148")
		case frames.H265:
			text = either(hevcSets+"2601af", "0201af") + filler + either(" 26012f", " 02012f")
		case frames.VP8:
			text = either(vp8Key, "01") + filler
		case frames.VP9:
			text = either(vp9Key, "86") + filler
		case frames.AV1:
			size := hex.EncodeToString(binary.AppendUvarint(nil, uint64(1+len(filler)/2)))
			text = either("0a0b"+av1Sequence, "") + "32" + size + either("10", "30") + filler
		}
		if codec == frames.H264 || codec == frames.H265 {
			p.sent, p.want = unhex(strings.ReplaceAll(" "+text, " ", "00000001")), prefixed(text)
		} else {
			p.sent, p.want = unhex(text), unhex(text)
		}
		c.frames = append(c.frames, p)
	}
	return c
}

const firstSeq = 1<<16 + 65500 // the low 16 bits wrap soon

// epoch is when the first packet arrives.
var epoch = time.Unix(1e9, 0)

// send packetizes a clip. The timestamp wraps after a few frames.
func (c *clip) send() (packets []*packet.Packet) {
	timestamp := -(5 * c.step)
	now := epoch
	for n, p := range c.frames {
		if c.times != nil {
			timestamp = c.times[n] - 5*c.step
		}
		parts := c.payloads(p)
		for i, b := range parts {
			packets = append(packets, &packet.Packet{
				Seq: firstSeq + uint64(len(packets)), Timestamp: timestamp, Marker: i == len(parts)-1, Payload: b, Arrived: now,
			})
		}
		timestamp += c.step
		now = now.Add(time.Duration(c.step) * time.Second / time.Duration(c.codec.ClockRate))
	}
	return packets
}

// run pushes packets into an assembler and drains it after each one.
func (c *clip) run(t testing.TB, packets []*packet.Packet) (units []frames.Unit) {
	t.Helper()
	a := c.assembler(t)
	var now time.Time
	for _, p := range packets {
		a.Push(p)
		now = p.Arrived
		units = drain(units, a, now)
	}
	a.Flush()
	return drain(units, a, now)
}

func drain(units []frames.Unit, a *frames.Assembler, now time.Time) []frames.Unit {
	for u, ok := a.Next(now); ok; u, ok = a.Next(now) {
		units = append(units, u)
	}
	return units
}

func (c *clip) assembler(t testing.TB) *frames.Assembler {
	t.Helper()
	a, err := frames.New(frames.Config{Codec: c.codec})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func withData(units []frames.Unit) []frames.Unit {
	return slices.DeleteFunc(slices.Clone(units), func(u frames.Unit) bool { return u.Data == nil })
}

// outline summarizes units with K for a keyframe, d for a delta frame, x for a dropped
// frame, _ for a hole and * for a track description.
func outline(units []frames.Unit) string {
	var b strings.Builder
	for _, u := range units {
		b.WriteString(strings.Repeat("_", len(u.Missing)) + strings.Repeat("x", u.Dropped))
		if u.Track != nil {
			b.WriteByte('*')
		}
		if u.Key {
			b.WriteByte('K')
		} else if u.Data != nil {
			b.WriteByte('d')
		}
	}
	return b.String()
}
