package frameio

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
)

// IVFReader reads an IVF stream of VP8. Unlike pion's reader, it limits the frame size.
type IVFReader struct {
	r    *bufio.Reader
	tick float64 // in milliseconds; 0 until the header is read
}

// NewIVFReader returns a reader of r. It does no I/O.
func NewIVFReader(r io.Reader) *IVFReader { return &IVFReader{r: bufio.NewReader(r)} }

// Config returns nil, because VP8 has no configuration record.
func (*IVFReader) Config() []byte { return nil }

// Read returns the next frame, or io.EOF at the end of the stream.
func (v *IVFReader) Read() (Packet, error) {
	p, err := v.readFrame()
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("read IVF: %w", err)
	}
	return p, err
}

func (v *IVFReader) readFrame() (Packet, error) {
	le := binary.LittleEndian
	var h [32]byte
	if v.tick == 0 {
		if _, err := io.ReadFull(v.r, h[:]); err != nil {
			return Packet{}, err
		}
		rate, scale := le.Uint32(h[16:]), le.Uint32(h[20:])
		if string(h[:4]) != "DKIF" || string(h[8:12]) != "VP80" || rate == 0 || scale == 0 {
			return Packet{}, errors.New("no IVF header for VP8")
		}
		v.tick = 1000 * float64(scale) / float64(rate)
	}
	for {
		if _, err := io.ReadFull(v.r, h[:12]); err != nil {
			return Packet{}, err
		}
		data, err := readBody(v.r, int64(le.Uint32(h[:])))
		if err != nil {
			return Packet{}, err
		}
		if len(data) > 0 {
			millis := math.Round(float64(int64(le.Uint64(h[4:]))) * v.tick)
			return Packet{Millis: int64(millis), Key: data[0]&1 == 0, Data: data}, nil
		}
	}
}
