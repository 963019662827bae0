package frameio

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

type packetReader interface{ Read() (Packet, error) }

// readAll returns the packets of r, and its error unless that is io.EOF.
func readAll(r packetReader) (all []Packet, err error) {
	for {
		p, err := r.Read()
		if errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return all, err
		}
		all = append(all, p)
	}
}

func flv(tags ...[]byte) []byte {
	return append([]byte("FLV\x01\x01\x00\x00\x00\x09\x00\x00\x00\x00"), slices.Concat(tags...)...)
}

func flvTag(kind byte, ms uint32, parts ...[]byte) []byte {
	body := slices.Concat(parts...)
	h := []byte{kind, 0, byte(len(body) >> 8), byte(len(body)), byte(ms >> 16), byte(ms >> 8), byte(ms), byte(ms >> 24), 0, 0, 0}
	return binary.BigEndian.AppendUint32(append(h, body...), uint32(len(h)+len(body)))
}

var (
	avcC       = slices.Concat([]byte{1, 0x42, 0xe0, 0x1f, 0xff, 0xe1, 0, byte(len(sps))}, sps, []byte{1, 0, byte(len(pps))}, pps)
	configTag  = flvTag(flvVideo, 0, []byte{0x17, flvConfig, 0, 0, 0}, avcC)
	idr, slice = []byte{0x65, 0x88}, []byte{0x41, 0x9a}
	aud        = []byte{9, 0x10}
	frameHead  = []byte{0x17, flvFrame, 0, 0, 0}
	videoFLV   = flv(
		flvTag(18, 0, []byte("metadata")), configTag,
		flvTag(flvVideo, 1<<31-40, frameHead, prefixed(aud, idr)),
		flvTag(flvVideo, 10, []byte{0x27, flvFrame, 0xff, 0xff, 0xfb}, prefixed(slice)),
		flvTag(flvVideo, 60, frameHead, prefixed(sps, pps, idr)),
		flvTag(flvVideo, 60, []byte{0x17, 2, 0, 0, 0}),
	)
	audioFLV = flv(flvTag(flvAudio, 0, []byte{0xaf, flvConfig, 0x11, 0x90}), flvTag(flvAudio, 21, []byte{0xaf, flvFrame, 7}))
	ivfHead  = []byte("DKIF\x00\x00\x20\x00VP80\xa0\x00\x60\x00\x1e\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00")
	videoIVF = slices.Concat(ivfHead, []byte{3, 0, 0, 0, 60, 0, 0, 0, 0, 0, 0, 0}, vp8Delta)
)

func TestReadersReturnFrames(t *testing.T) {
	for name, c := range map[string]struct {
		r interface {
			packetReader
			Config() []byte
		}
		config []byte
		want   []Packet
	}{
		"H264 across the wrap": {NewFLVReader(bytes.NewReader(videoFLV)), avcC, []Packet{
			{1<<31 - 40, true, prefixed(aud, sps, pps, idr)}, {1<<31 + 5, false, prefixed(slice)}, {1<<31 + 60, true, prefixed(sps, pps, idr)},
		}},
		"AAC": {NewFLVReader(bytes.NewReader(audioFLV)), []byte{0x11, 0x90}, []Packet{{21, true, []byte{7}}}},
		"VP8": {NewIVFReader(bytes.NewReader(videoIVF)), nil, []Packet{{2000, false, vp8Delta}}},
	} {
		if got, err := readAll(c.r); err != nil || !reflect.DeepEqual(got, c.want) || !bytes.Equal(c.r.Config(), c.config) {
			t.Errorf("%s: got %v, %v and configuration %x, want %v and %x", name, got, err, c.r.Config(), c.want, c.config)
		}
	}
}

func TestReadersNameTheFault(t *testing.T) {
	fromFLV := func(b []byte) packetReader { return NewFLVReader(bytes.NewReader(b)) }
	fromIVF := func(b []byte) packetReader { return NewIVFReader(bytes.NewReader(b)) }
	for want, r := range map[string]packetReader{
		"no FLV header":            fromFLV(videoIVF),
		"read FLV: unexpected EOF": fromFLV(audioFLV[:len(audioFLV)-7]),
		"16777215 bytes":           fromFLV(flv([]byte{flvVideo, 0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 0, 0})),
		"not H264":                 fromFLV(flv(flvTag(flvVideo, 0, []byte{0x12, 1, 0, 0, 0}))),
		"not AAC":                  fromFLV(flv(flvTag(flvAudio, 0, []byte{0x2f, 1}))),
		"without parameter sets":   fromFLV(flv(flvTag(flvVideo, 0, frameHead, prefixed(idr)))),
		"configuration record":     fromFLV(flv(flvTag(flvVideo, 0, []byte{0x17, flvConfig, 0, 0, 0}, avcC[:10]))),
		"truncated NAL":            fromFLV(flv(configTag, flvTag(flvVideo, 0, frameHead, prefixed(idr)[:5]))),
		"no IVF header":            fromIVF(videoFLV),
		"read IVF: unexpected EOF": fromIVF(videoIVF[:len(videoIVF)-3]),
		"4294967295 bytes":         fromIVF(slices.Concat(ivfHead, bytes.Repeat([]byte{0xff}, 12))),
	} {
		if _, err := readAll(r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestMatroskaWriterRefuses(t *testing.T) {
	if _, err := NewMatroskaWriter(io.Discard, frames.Track{Kind: "video", Codec: "MJPEG"}); err == nil {
		t.Error("got no error for an unknown codec")
	}
	var out bytes.Buffer
	w, err := NewMatroskaWriter(&out, frames.Track{Kind: "video", Codec: frames.VP8})
	if err != nil {
		t.Fatal(err)
	}
	if w.Write(-1, true, vp8Key) == nil || w.Write(0, true, make([]byte, MaxFrameSize+1)) == nil || out.Len() > 0 {
		t.Error("a frame with a negative time or above the size limit was written")
	}
}

func FuzzFLVReader(f *testing.F) {
	f.Add(videoFLV)
	f.Add(audioFLV)
	f.Fuzz(func(t *testing.T, b []byte) { checkPackets(t, NewFLVReader(bytes.NewReader(b)), h264Source()) })
}

func FuzzIVFReader(f *testing.F) {
	f.Add(videoIVF)
	f.Fuzz(func(t *testing.T, b []byte) {
		checkPackets(t, NewIVFReader(bytes.NewReader(b)), NewSource(vp8Codec, nil, nil))
	})
}

func h264Source() *Source { return NewSource(h264Codec, nil, nil) }

// checkPackets checks that the packets of r are not empty and fit RTP packets.
func checkPackets(t *testing.T, r packetReader, src *Source) {
	t.Helper()
	packets, _ := readAll(r)
	for _, p := range packets {
		if len(p.Data) == 0 {
			t.Fatal("got an empty packet")
		}
		_ = src.WriteFrame(0, p.Data) // it may refuse the frame
	}
	for buffer := make([]byte, 12+maxPayload); src.unread.Len() > 0; {
		if _, err := src.Read(buffer); err != nil {
			t.Fatalf("got %v, want payloads of at most %d bytes", err, maxPayload)
		}
	}
}
