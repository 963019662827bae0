package transport

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
)

// packetSource is a connection that returns the given packets and discards writes.
type packetSource struct {
	net.Conn
	packets [][]byte
}

func (s *packetSource) Read(b []byte) (int, error) {
	if len(s.packets) == 0 {
		return 0, io.EOF
	}
	n := copy(b, s.packets[0])
	s.packets = s.packets[1:]
	return n, nil
}

func (*packetSource) Write(b []byte) (int, error) { return len(b), nil }

func sctpChunk(kind byte, value []byte) []byte {
	chunk := binary.BigEndian.AppendUint16([]byte{kind, 0}, uint16(chunkHeader+len(value)))
	return append(append(chunk, value...), make([]byte, -len(value)&3)...)
}

func sctpPacket(chunks ...[]byte) []byte {
	packet := append([]byte{1, 2, 3, 4, 5, 6, 7, 8, 0, 0, 0, 0}, slices.Concat(chunks...)...)
	binary.LittleEndian.PutUint32(packet[8:], crc32.Checksum(packet, castagnoli))
	return packet
}

func resetRequest(seq uint32) []byte {
	return sctpChunk(chunkReconfig, append(binary.BigEndian.AppendUint32([]byte{0, paramResetRequest, 0, 16}, seq), make([]byte, 8)...))
}

func readPackets(f *chunkFilter) (packets [][]byte, err error) {
	b := make([]byte, 8192)
	for {
		n, err := f.Read(b)
		if err != nil {
			return packets, err
		}
		packets = append(packets, bytes.Clone(b[:n]))
	}
}

func TestChunkFilter(t *testing.T) {
	const heartbeat, pad = 4, 0x84
	small, padding, beat := sctpChunk(chunkData, make([]byte, 13)), sctpChunk(pad, make([]byte, 1000)), sctpChunk(heartbeat, nil)
	var requests [][]byte
	for seq := range uint32(maxResetRequests + 1) {
		requests = append(requests, resetRequest(seq))
	}
	repeat := func(chunk []byte, n int) [][]byte { return slices.Repeat([][]byte{chunk}, n) }
	for name, c := range map[string]struct {
		in, want [][]byte // chunks
		err      error
	}{
		"padded data":        {[][]byte{small, padding, small}, [][]byte{small, padding, small}, io.EOF},
		"truncated chunk":    {[][]byte{small, padding[:100]}, [][]byte{small}, io.EOF},
		"heartbeats":         {append(repeat(beat, 300), small), append(repeat(beat, controlBurst), small), io.EOF},
		"one reset repeated": {repeat(requests[0], 50), repeat(requests[0], 50), io.EOF},
		"many resets":        {requests, requests[:maxResetRequests], errTooManyResets},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				got, err := readPackets(newChunkFilter(&packetSource{packets: [][]byte{{1}, sctpPacket(c.in...)}}))
				if !errors.Is(err, c.err) || !slices.EqualFunc(got, c.want, func(packet, chunk []byte) bool { return bytes.Equal(packet, sctpPacket(chunk)) }) {
					t.Errorf("got %d packets and %v, want one for each of %d chunks and %v", len(got), err, len(c.want), c.err)
				}
			})
		})
	}
}

func TestChunkFilterLimitsNamedStreams(t *testing.T) {
	for name, chunkOf := range map[string]func(streams int) []byte{
		"forward TSN": func(streams int) []byte {
			value := make([]byte, 4)
			for id := range uint32(streams) {
				value = binary.BigEndian.AppendUint32(value, id<<16|7)
			}
			return sctpChunk(chunkForwardTSN, value)
		},
		"reset": func(streams int) []byte {
			param := append(binary.BigEndian.AppendUint16([]byte{0, paramResetRequest}, uint16(16+2*streams)), make([]byte, 12)...)
			for id := range uint16(streams) {
				param = binary.BigEndian.AppendUint16(param, id)
			}
			return sctpChunk(chunkReconfig, param)
		},
	} {
		allowed, excessive := sctpPacket(chunkOf(maxNamedStreams)), sctpPacket(chunkOf(maxNamedStreams+1))
		got, err := readPackets(newChunkFilter(&packetSource{packets: [][]byte{allowed, allowed, excessive}}))
		if len(got) != 2 || !errors.Is(err, errTooManyStreams) {
			t.Errorf("%s: got %d packets and %v, want 2 and %v", name, len(got), err, errTooManyStreams)
		}
	}
}

func TestChunkFilterLimitsResetResponses(t *testing.T) {
	f := newChunkFilter(&packetSource{packets: [][]byte{sctpPacket(sctpChunk(chunkData, nil))}})
	for range maxReconfigPackets + 1 {
		if _, err := f.Write(sctpPacket(sctpChunk(chunkReconfig, nil))); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := readPackets(f); !errors.Is(err, errTooManyResets) {
		t.Errorf("got %v, want %v", err, errTooManyResets)
	}
}

func FuzzChunkFilter(f *testing.F) {
	f.Add(sctpPacket(sctpChunk(chunkData, make([]byte, 13)), resetRequest(1)))
	f.Fuzz(func(t *testing.T, in []byte) {
		packets, _ := readPackets(newChunkFilter(&packetSource{packets: [][]byte{in}}))
		for _, packet := range packets {
			if chunk, rest := cutElement(packet[sctpHeader:]); chunk == nil || len(rest) > 0 || !bytes.Contains(in, chunk) {
				t.Errorf("got %x, want one chunk of %x", packet, in)
			}
		}
	})
}
