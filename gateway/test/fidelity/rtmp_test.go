package fidelity

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// Types of RTMP messages.
const rtmpChunkSize, rtmpAudio, rtmpVideo, rtmpCommand = 1, 8, 9, 20

// rtmpEncoder speaks Enhanced RTMP, whereas the node's own client sends only H264.
type rtmpEncoder struct {
	*world
	conn    net.Conn
	headers [2][]byte // the last sequence headers
}

func (w *world) connectRTMP(address string) encoder {
	const handshakeSize, number, null = 1536, "\x00\x00\x00\x00\x00\x00\x00\x00\x00", "\x05"
	conn, err := sim.Dial(w.t, address)
	w.must(err)
	w.running.Go(func() { _, _ = io.Copy(io.Discard, conn) })
	_, err = conn.Write(append([]byte{3}, make([]byte, 2*handshakeSize)...))
	w.must(err)
	text := func(s string) string { return string([]byte{2, 0, byte(len(s))}) + s }
	e := &rtmpEncoder{world: w, conn: conn}
	e.write(rtmpChunkSize, 0, []byte{0, 0, 0x10, 0})
	e.write(rtmpCommand, 0, []byte(text("connect")+number+"\x03\x00\x03app"+text("demo")+"\x00\x00\x09"))
	e.write(rtmpCommand, 0, []byte(text("publish")+number+null+text("")))
	time.Sleep(setupTime)
	return e
}

// write sends a message as one chunk.
func (e *rtmpEncoder) write(messageType byte, timestamp uint32, body []byte) {
	const chunkStream, extended = 3 << 24, 1<<24 - 1
	b := binary.BigEndian.AppendUint32(nil, chunkStream|min(timestamp, extended))
	b = append(b, 0, byte(len(body)>>8), byte(len(body)), messageType, 1, 0, 0, 0)
	if timestamp >= extended {
		b = binary.BigEndian.AppendUint32(b, timestamp)
	}
	_, err := e.conn.Write(append(b, body...))
	e.must(err)
}

func (e *rtmpEncoder) send(f *frame) {
	dts, data := uint32(e.timestamp(f, f.dts, 1000, 32)), join(e.codec[f.kind], f.units)
	messageType := [...]byte{rtmpVideo, rtmpAudio}[f.kind]
	header, tag := e.tags(f, uint32(e.timestamp(f, f.pts, 1000, 32))-dts)
	if f.kind == video && f.key {
		header = append(header, frames.NewDescriber(e.codec[video]).Describe(frames.Frame{Key: true, Data: data}, 0, 0).Config...)
	}
	if f.key && !bytes.Equal(header, e.headers[f.kind]) {
		e.headers[f.kind] = header
		e.write(messageType, dts, header)
	}
	e.write(messageType, dts, append(tag, data...))
}

// tags returns the sequence header, without the configuration record of video, and what precedes the frame.
func (e *rtmpEncoder) tags(f *frame, offset uint32) (header, tag []byte) {
	frameType, composition := byte(0x20), binary.BigEndian.AppendUint32(nil, offset)[1:]
	if f.key {
		frameType = 0x10
	}
	switch e.codec[f.kind] {
	case frames.H264:
		return []byte{0x17, 0, 0, 0, 0}, append([]byte{frameType | 7, 1}, composition...)
	case frames.H265:
		return []byte("\x90hvc1"), slices.Concat([]byte{frameType | 0x81}, []byte("hvc1"), composition)
	case frames.AV1:
		return []byte("\x90av01"), append([]byte{frameType | 0x81}, "av01"...)
	case frames.AAC:
		return append([]byte{0xaf, 0}, aac.Format{Rate: f.rate, Channels: 2}.Config()...), []byte{0xaf, 1}
	case frames.Opus:
		return []byte("\x90OpusOpusHead\x01\x02\x00\x00\x80\xbb\x00\x00\x00\x00\x00"), []byte("\x91Opus")
	case frames.PCMA:
		return nil, []byte{0x72}
	}
	return nil, []byte{0x82}
}

func (e *rtmpEncoder) close() { _ = e.conn.Close() }
