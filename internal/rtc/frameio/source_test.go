package frameio

import (
	"bytes"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/pion/webrtc/v4"
)

func TestSourceRoundTrip(t *testing.T) {
	filler := bytes.Repeat([]byte{0xab}, 3*maxPayload)
	for _, c := range []struct {
		codec      webrtc.RTPCodecCapability
		key, delta []byte
	}{
		{vp8Codec, append(vp8Key, filler...), vp8Delta},
		{h264Codec, prefixed(sps, pps, append([]byte{0x65, 0x88}, filler...), []byte{0x65, 0x11}), prefixed([]byte{0x41, 0x9a})},
	} {
		t.Run(c.codec.MimeType, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var requests atomic.Int32
				src := NewSource(c.codec, nil, func() { requests.Add(1) })
				_, _, r := publish(t, src)
				synctest.Wait()
				if requests.Load() != 1 {
					t.Errorf("got %d keyframe requests for a new tap, want 1", requests.Load())
				}
				for n, rotation := range []int{0, 270, 0} {
					data := [][]byte{c.key, c.delta, c.key}[n]
					src.SetRotation(rotation)
					if err := src.WriteFrame(uint32(3000*n), data); err != nil {
						t.Fatal(err)
					}
					f, err := r.Read(t.Context())
					if err != nil || !bytes.Equal(f.Data, data) || f.Time != int64(3000*n) || f.Key != (n != 1) || f.Rotation != rotation {
						t.Fatalf("frame %d: got %+v, %v", n, f, err)
					}
				}
			})
		})
	}
}

func TestSourceRefuses(t *testing.T) {
	for name, err := range map[string]error{
		"empty frame":     NewSource(vp8Codec, nil, nil).WriteFrame(0, nil),
		"oversized frame": NewSource(vp8Codec, nil, nil).WriteFrame(0, make([]byte, MaxFrameSize+1)),
		"oversized audio": NewSource(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypePCMU}, nil, nil).WriteFrame(0, make([]byte, maxPayload+1)),
		"oversized Opus":  NewSource(opusCodec, nil, nil).WriteFrame(0, make([]byte, 1+maxOpusFrame+1)),
		"truncated NAL":   NewSource(h264Codec, nil, nil).WriteFrame(0, []byte{0, 0, 0, 9, 0x41}),
		"other codec":     NewSource(webrtc.RTPCodecCapability{MimeType: "audio/GSM"}, nil, nil).WriteFrame(0, []byte{1}),
	} {
		if err == nil {
			t.Errorf("%s: got no error", name)
		}
	}
}

func TestSourceDoesNotBlock(t *testing.T) {
	src := NewSource(vp8Codec, nil, nil)
	if err := src.WriteFrame(0, make([]byte, MaxFrameSize)); err != nil {
		t.Fatal(err)
	}
	if err := src.WriteFrame(1, vp8Delta); !errors.Is(err, ErrFull) {
		t.Errorf("got %v, want ErrFull", err)
	}
	src.Close()
	if _, err := src.Read(make([]byte, 1500)); !errors.Is(err, io.EOF) || !errors.Is(src.WriteFrame(2, vp8Delta), ErrClosed) {
		t.Errorf("got %v after Close, want EOF, and ErrClosed from WriteFrame", err)
	}
}

// The first frame makes the publication live, which only the track's goroutine may do. The
// frames that follow it at once must not overtake it.
func TestBypassKeepsTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := NewSource(h264Codec, nil, nil)
		_, track, r := publish(t, src)
		src.Bypass(track)
		frame := func(n int) []byte { // around the size that fills two fragments
			return prefixed(sps, pps, append([]byte{0x65}, bytes.Repeat([]byte{0x88}, 2*maxPayload-8+n)...))
		}
		for first := 0; first < 9; first += 3 {
			synctest.Wait()
			for n := first; n < first+3; n++ {
				if err := src.WriteFrame(uint32(3000*n), frame(n)); err != nil {
					t.Fatal(err)
				}
			}
			for n := first; n < first+3; n++ {
				if f, err := r.Read(t.Context()); err != nil || !bytes.Equal(f.Data, frame(n)) {
					t.Fatalf("frame %d: got %d bytes, %v; want %d", n, len(f.Data), err, len(frame(n)))
				}
			}
		}
	})
}

func TestSourceDoesNotAllocatePerPacket(t *testing.T) {
	const packets = 50
	src, buffer := NewSource(h264Codec, nil, nil), make([]byte, 1500)
	frame := prefixed(bytes.Repeat([]byte{0x41}, packets*(maxPayload-2)))
	if n := testing.AllocsPerRun(100, func() {
		_ = src.WriteFrame(0, frame)
		for range packets {
			_, _ = src.Read(buffer)
		}
	}); n > 1 {
		t.Errorf("got %v allocations per frame, want at most one", n)
	}
}
