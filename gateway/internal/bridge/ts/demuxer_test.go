package ts

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/test/frametest"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func wantError(t testing.TB, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got error %v, want %v", got, want)
	}
}

func muxEach(all []bridge.Frame) (parts [][]byte) {
	m := must(NewMuxer(frametest.AAC, frametest.H264))
	for _, f := range all {
		parts = append(parts, bytes.Clone(must(m.Mux(f))))
	}
	return parts
}

func mux(all []bridge.Frame) []byte { return slices.Concat(muxEach(all)...) }

func demux(b []byte, chunk int) ([]bridge.Frame, error) {
	var d Demuxer
	for part := range slices.Chunk(b, chunk) {
		if err := d.Write(part); err != nil {
			return nil, err
		}
	}
	err := d.End(nil)
	return d.frames, err
}

func noise(n int) []byte {
	b := make([]byte, n)
	must(rand.NewChaCha8([32]byte{}).Read(b))
	return b
}

func TestUntidyStreams(t *testing.T) {
	const size = PacketSize
	all, b, parts := frametest.Clip(5), mux(frametest.Clip(5)), muxEach(frametest.Clip(5))
	third := len(slices.Concat(parts[:4]...)) + 2*size // the third video frame, after its tables
	wrapping := frametest.Clip(5)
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
		"lost start":    {slices.Concat(b[:third], b[third+size:]), slices.Delete(frametest.Clip(5), 4, 5)},
		"lost middle":   {slices.Concat(b[:third+size], b[third+8*size:]), slices.Delete(frametest.Clip(5), 4, 5)},
		"silent video":  {mux(frametest.OfKind(all, false)), frametest.OfKind(all, false)},
	} {
		t.Run(name, func(t *testing.T) {
			for _, chunk := range []int{100, 1316, 1456} {
				frametest.Want(t, must(demux(c.stream, chunk)), c.want)
			}
		})
	}
}

func TestFrameDoesNotWaitForTheNext(t *testing.T) {
	var d Demuxer
	video := frametest.OfKind(frametest.Clip(2), true)
	wantError(t, d.Write(mux(video)), nil)
	frametest.Want(t, d.frames, video)
}

func TestFrameInSeveralPESPackets(t *testing.T) {
	var halves, want []bridge.Frame
	for _, f := range frametest.OfKind(frametest.Clip(4), true) {
		halves = append(halves, f, f)
		f.Data = slices.Concat(f.Data, f.Data)
		want = append(want, f)
	}
	frametest.Want(t, must(demux(mux(halves), 1316)), want)
}

func TestDemuxerLimits(t *testing.T) {
	large := []bridge.Frame{frametest.Video(0, bridge.MaxFrameSize-16)}
	frametest.Want(t, must(demux(mux(large), 1316)), large)
	other := append([]byte{syncByte, 0x05, 0, 0x10}, make([]byte, 184)...)
	others := bytes.Repeat(other, maxEarly/PacketSize+1)
	for _, b := range [][]byte{mux([]bridge.Frame{frametest.Video(0, bridge.MaxFrameSize+1)}), noise(2 * maxGarbage), others} {
		wantError(t, new(Demuxer).Write(b), bridge.ErrMalformed)
	}
	_, err := demux([]byte("FLV"), 1316)
	wantError(t, err, bridge.ErrMalformed)

	var d Demuxer
	wantError(t, d.Write(mux(frametest.Clip(1))), nil)
	if n := testing.AllocsPerRun(10, func() { _ = d.Write(others) }); n != 0 || d.early.Cap() > 0 {
		t.Errorf("got %v allocations for another PID, want 0", n)
	}
}

// Memory that a demuxer has allocated and dropped is outside the node's limit until it is collected.
func TestIncompleteInputLeavesNoGarbage(t *testing.T) {
	other := append([]byte{syncByte, 0x05, 0, 0x10}, make([]byte, 184)...)
	for name, b := range map[string][]byte{
		"frame":                  mux([]bridge.Frame{frametest.Video(0, bridge.MaxFrameSize-16)}),
		"before the program map": bytes.Repeat(other, maxEarly/PacketSize),
	} {
		var d Demuxer
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		wantError(t, d.Write(b), nil)
		runtime.ReadMemStats(&after)
		if allocated := int(after.TotalAlloc - before.TotalAlloc); allocated > d.Size()*11/10 {
			t.Errorf("%s: got %d bytes allocated, want about the %d reported", name, allocated, d.Size())
		}
	}
}

// adtsWithCRC is a stereo frame at 32 kHz, which lasts 32 ms.
const adtsWithCRC = "\xff\xf0\x54\x80\x01\x9f\xfc" + "\x00\x00" + "abc"

func TestAudioAcrossPESPackets(t *testing.T) {
	a, b := audioSplitter{codec: bridge.AAC}, bytes.Repeat([]byte(adtsWithCRC), 4)
	got := a.split(a.split(nil, b[:20], 0, true), b[20:], time.Second, true)
	var want []bridge.Frame
	for _, ms := range []int{0, 32, 1000, 1032} {
		at, format := time.Duration(ms)*time.Millisecond, bridge.Format{Codec: bridge.AAC, Rate: 32000, Channels: 2, Config: []byte{0x12, 0x90}}
		want = append(want, bridge.Frame{Format: &format, PTS: at, DTS: at, Data: []byte("abc")})
	}
	frametest.Want(t, got, want)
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
	m := must(NewMuxer(&bridge.Format{Codec: frames.Opus}, nil))
	for i := range int64(6) {
		wantError(t, m.writer.WriteOpus(&m.audio, i, slices.Repeat([][]byte{{0xfc}}, 16000)), nil)
	}
	var d Demuxer
	for p := range slices.Chunk(m.buffer.Bytes(), PacketSize) {
		if readPID(p[1:]) == m.audio.PID {
			wantError(t, d.Write(p), nil)
		}
	}
	if err := d.Write(m.buffer.Bytes()[:2*PacketSize]); !errors.Is(err, bridge.ErrMalformed) || len(d.frames) > 1<<16 {
		t.Errorf("got %v with %d frames, want a refusal", err, len(d.frames))
	}
}

func FuzzDemuxer(f *testing.F) {
	f.Add(mux([]bridge.Frame{frametest.Video(0, 200), frametest.Clip(1)[1], frametest.Video(1, 10)}), uint8(187))
	f.Fuzz(func(_ *testing.T, b []byte, chunk uint8) { _, _ = demux(b, 1+int(chunk)) })
}

// FuzzTables reaches what the CRC hides from FuzzDemuxer.
func FuzzTables(f *testing.F) {
	f.Add(mux(frametest.Clip(1))[PacketSize+5:][:22])
	f.Fuzz(func(_ *testing.T, b []byte) {
		if d := (Demuxer{program: 1}); len(b) >= 8 {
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

func TestSupportedAudioIsPreferred(t *testing.T) {
	const header, ac3, aac, mp2 = "\x02\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00", "\x81\x01\x00\x00\x00", "\x0f\x01\x01\x00\x00", "\x03\x01\x02\x00\x00"
	for entries, want := range map[string]string{ac3: "AC-3", ac3 + aac + mp2: bridge.AAC, mp2 + ac3 + aac: bridge.MP3} {
		d := Demuxer{program: 1}
		d.readPMT([]byte(header + entries))
		if len(d.tracks) != 1 || d.tracks[0].codec != want {
			t.Errorf("%x: got %+v, want %s", entries, d.tracks, want)
		}
	}
}

func TestPicturesWithoutTimes(t *testing.T) {
	want := frametest.OfKind(frametest.Clip(8), true)
	parts := muxEach(want)
	for _, i := range []int{2, 3, 5, 6, 7} {
		const flags = 7 // the offset in a PES header
		parts[i][bytes.Index(parts[i], []byte(startCode+"\xe0"))+flags] = 0
	}
	frametest.Want(t, must(demux(slices.Concat(parts...), 1316)), want)
}
