package srt

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/bridge"
	"github.com/sluicemedia/sluice/recording/frames"
)

func muxEach(all []bridge.Frame) (parts [][]byte) {
	m := must(newMuxer(aacFormat, h264Format))
	for _, f := range all {
		parts = append(parts, bytes.Clone(must(m.mux(f))))
	}
	return parts
}

func mux(all []bridge.Frame) []byte { return slices.Concat(muxEach(all)...) }

func demux(b []byte, chunk int) ([]bridge.Frame, error) {
	var d demuxer
	for part := range slices.Chunk(b, chunk) {
		if err := d.write(part); err != nil {
			return nil, err
		}
	}
	err := d.end(nil)
	return d.frames, err
}

func noise(n int) []byte {
	b := make([]byte, n)
	must(rand.NewChaCha8([32]byte{}).Read(b))
	return b
}

func TestUntidyStreams(t *testing.T) {
	const size = tsPacketSize
	all, b, parts := clip(5), mux(clip(5)), muxEach(clip(5))
	third := len(slices.Concat(parts[:4]...)) + 2*size // the third video frame, after its tables
	wrapping := clip(5)
	for i := range wrapping {
		wrapping[i].PTS += (1<<33/90 - 1100) * time.Millisecond
		wrapping[i].DTS = wrapping[i].PTS
	}
	damaged := bytes.Clone(b)
	damaged[third-size+17] = 0x02 // the video's stream type
	for name, c := range map[string]struct {
		stream []byte
		want   []bridge.Frame
	}{
		"intact":        {b, all},
		"wrap":          {mux(wrapping), all},
		"late tables":   {b[2*size:], all},
		"damaged table": {damaged, all},
		"garbage":       {slices.Concat(noise(5000), b[:third], noise(5000), b[third:]), all},
		"duplicate":     {slices.Concat(b[:third+2*size], b[third+size:]), all},
		"lost start":    {slices.Concat(b[:third], b[third+size:]), slices.Delete(clip(5), 4, 5)},
		"lost middle":   {slices.Concat(b[:third+size], b[third+8*size:]), slices.Delete(clip(5), 4, 5)},
		"silent video":  {mux(ofKind(all, false)), ofKind(all, false)},
	} {
		t.Run(name, func(t *testing.T) {
			for _, chunk := range []int{100, 1316, 1456} {
				wantFrames(t, must(demux(c.stream, chunk)), c.want)
			}
		})
	}
}

func TestFrameDoesNotWaitForTheNext(t *testing.T) {
	var d demuxer
	video := ofKind(clip(2), true)
	wantError(t, d.write(mux(video)), nil)
	wantFrames(t, d.frames, video)
}

func TestFrameInSeveralPESPackets(t *testing.T) {
	var halves, want []bridge.Frame
	for _, f := range ofKind(clip(4), true) {
		halves = append(halves, f, f)
		f.Data = slices.Concat(f.Data, f.Data)
		want = append(want, f)
	}
	wantFrames(t, must(demux(mux(halves), 1316)), want)
}

func TestDemuxerLimits(t *testing.T) {
	large := []bridge.Frame{videoFrame(0, bridge.MaxFrameSize-16)}
	wantFrames(t, must(demux(mux(large), 1316)), large)
	other := append([]byte{syncByte, 0x05, 0, 0x10}, make([]byte, 184)...)
	others := bytes.Repeat(other, maxEarly/tsPacketSize+1)
	for _, b := range [][]byte{mux([]bridge.Frame{videoFrame(0, bridge.MaxFrameSize+1)}), noise(2 * maxGarbage), others} {
		wantError(t, new(demuxer).write(b), bridge.ErrMalformed)
	}
	_, err := demux([]byte("FLV"), 1316)
	wantError(t, err, bridge.ErrMalformed)

	var d demuxer
	wantError(t, d.write(mux(clip(1))), nil)
	if n := testing.AllocsPerRun(10, func() { _ = d.write(others) }); n != 0 || d.early.Cap() > 0 {
		t.Errorf("got %v allocations for another PID, want 0", n)
	}
}

// Memory that a demuxer has allocated and dropped is outside the node's limit until it is collected.
func TestIncompleteInputLeavesNoGarbage(t *testing.T) {
	other := append([]byte{syncByte, 0x05, 0, 0x10}, make([]byte, 184)...)
	for name, b := range map[string][]byte{
		"frame":                  mux([]bridge.Frame{videoFrame(0, bridge.MaxFrameSize-16)}),
		"before the program map": bytes.Repeat(other, maxEarly/tsPacketSize),
	} {
		var d demuxer
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		wantError(t, d.write(b), nil)
		runtime.ReadMemStats(&after)
		if allocated := int(after.TotalAlloc - before.TotalAlloc); allocated > d.size()*11/10 {
			t.Errorf("%s: got %d bytes allocated, want about the %d reported", name, allocated, d.size())
		}
	}
}

// adtsWithCRC is a stereo frame at 32 kHz, which lasts 32 ms.
const adtsWithCRC = "\xff\xf0\x54\x80\x01\x9f\xfc" + "\x00\x00" + "abc"

func TestAudioAcrossPESPackets(t *testing.T) {
	a, b := audioSplitter{stream: stream{codec: bridge.AAC}}, bytes.Repeat([]byte(adtsWithCRC), 4)
	got := a.split(a.split(nil, b[:20], 0, true), b[20:], time.Second, true)
	var want []bridge.Frame
	for _, ms := range []int{0, 32, 1000, 1032} {
		at, format := time.Duration(ms)*time.Millisecond, bridge.Format{Codec: bridge.AAC, Rate: 32000, Channels: 2, Config: []byte{0x12, 0x90}}
		want = append(want, bridge.Frame{Format: &format, PTS: at, DTS: at, Data: []byte("abc")})
	}
	wantFrames(t, got, want)
}

func TestUnreadableAudioIsReported(t *testing.T) {
	for frame, s := range map[string]stream{
		"\xff\xf1\x54\x00\x01\x5f\xfcabc": {codec: bridge.AAC},             // the layout is in the frame
		"\x56\xe0\x04\x60abc":             {codec: bridge.AAC, latm: true}, // audioMuxVersion 1
		"\xff\xe3\x18\xc4abc":             {codec: bridge.MP3},             // 8 kHz
		"abcdefg":                         {codec: frames.Opus},
	} {
		a := audioSplitter{stream: s}
		got := a.split(nil, bytes.Repeat([]byte(frame), 1000)[:6999], 0, true)
		if len(got) == 0 || got[0].Format.Codec == s.codec {
			t.Errorf("%v: got %v, want a frame of an unsupported codec", s, got)
		}
	}
}

// Packets that precede the tables are read all at once, and a frame takes more memory than its bytes.
func TestTinyFramesBeforeTheTables(t *testing.T) {
	m := must(newMuxer(&bridge.Format{Codec: frames.Opus}, nil))
	for i := range int64(6) {
		wantError(t, m.writer.WriteOpus(&m.audio, i, slices.Repeat([][]byte{{0xfc}}, 16000)), nil)
	}
	var d demuxer
	for p := range slices.Chunk(m.buffer.Bytes(), tsPacketSize) {
		if readPID(p[1:]) == m.audio.PID {
			wantError(t, d.write(p), nil)
		}
	}
	if err := d.write(m.buffer.Bytes()[:2*tsPacketSize]); !errors.Is(err, bridge.ErrMalformed) || len(d.frames) > 1<<16 {
		t.Errorf("got %v with %d frames, want a refusal", err, len(d.frames))
	}
}

func FuzzDemuxer(f *testing.F) {
	f.Add(mux([]bridge.Frame{videoFrame(0, 200), clip(1)[1], videoFrame(1, 10)}), uint8(187))
	f.Fuzz(func(_ *testing.T, b []byte, chunk uint8) { _, _ = demux(b, 1+int(chunk)) })
}

// FuzzTables reaches what the CRC hides from FuzzDemuxer.
func FuzzTables(f *testing.F) {
	f.Add(mux(clip(1))[tsPacketSize+5:][:22])
	f.Fuzz(func(_ *testing.T, b []byte) {
		if d := (demuxer{program: 1}); len(b) >= 8 {
			d.readPAT(b)
			d.readPMT(b)
		}
	})
}

func FuzzAudio(f *testing.F) {
	for _, seed := range []string{adtsWithCRC, "\x56\xe0\x08\x20\x00\x11\x90\x1f\xe0\x08\x08", "\xff\xf3\x14\xc0" + string(noise(20)), "\x7f\xe0\x01\xfc"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, s := range []stream{{codec: bridge.AAC}, {codec: bridge.AAC, latm: true}, {codec: bridge.MP3}, {codec: frames.Opus}} {
			a := audioSplitter{stream: s}
			a.split(a.split(nil, b, 0, true), b, 0, false)
			if len(a.rest) > 8194 {
				t.Errorf("%v keeps %d bytes", s, len(a.rest))
			}
		}
	})
}
