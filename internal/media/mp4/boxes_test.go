package mp4_test

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

const ms = time.Millisecond

// box is parsed without the package's reader, which could share a mistake with its
// writer.
type box struct {
	kind string
	body []byte
}

// children maps container boxes to the offset of their first child.
var children = map[string]int{
	"moov": 0, "trak": 0, "edts": 0, "mdia": 0, "minf": 0, "dinf": 0, "stbl": 0,
	"dref": 8, "stsd": 8, "avc1": 78, "hvc1": 78, "vp09": 78, "av01": 78, "Opus": 28,
}

// walk lists all boxes in depth-first order. The body of mdat is the rest of b.
func walk(t *testing.T, b []byte) (all []box) {
	t.Helper()
	for len(b) > 0 {
		size, kind := int(binary.BigEndian.Uint32(b)), string(b[4:8])
		if kind == "mdat" {
			size = len(b)
		}
		if size < 8 || size > len(b) {
			t.Fatalf("box %q has %d bytes where %d are left", kind, size, len(b))
		}
		all = append(all, box{kind, b[8:size]})
		if at, ok := children[kind]; ok {
			all = append(all, walk(t, b[8+at:size])...)
		}
		b = b[size:]
	}
	return all
}

// body returns the body of the first box of a type, or nil.
func body(t *testing.T, file []byte, kind string) []byte {
	t.Helper()
	for _, b := range walk(t, file) {
		if b.kind == kind {
			return b.body
		}
	}
	return nil
}

// words returns the body of a box as 32-bit numbers.
func words(t *testing.T, file []byte, kind string) (all []uint32) {
	t.Helper()
	for b := range slices.Chunk(body(t, file, kind), 4) {
		all = append(all, binary.BigEndian.Uint32(b))
	}
	return all
}

// checkWords compares a box, version and flags included. Without want it must be absent.
func checkWords(t *testing.T, file []byte, kind string, want ...uint32) {
	t.Helper()
	if got := words(t, file, kind); !slices.Equal(got, want) {
		t.Errorf("%s: got %d, want %d", kind, got, want)
	}
}

func checkHex(t *testing.T, file []byte, kind, want string) {
	t.Helper()
	if got := hex.EncodeToString(body(t, file, kind)); got != strings.ReplaceAll(want, " ", "") {
		t.Errorf("%s: got %s, want %s", kind, got, want)
	}
}

// timed returns a movie of one track with 10-byte samples at the given times.
func timed(track frames.Track, times ...time.Duration) *frames.Movie {
	f := newMovieBuilder(track)
	for _, at := range times {
		f.add(0, at, 10)
	}
	return &f.Movie
}

// fullMovie returns a small movie that needs every optional box.
func fullMovie() *frames.Movie {
	f := newMovieBuilder(video, audio)
	for i, at := range []time.Duration{0, 800 * ms, 400 * ms} {
		f.add(0, at, 10+i)
		f.Samples[i].Key = i == 0
	}
	f.add(1, time.Second, 3)
	f.add(1, 1020*ms, 4)
	return &f.Movie
}

func TestTablesPrecedeTheData(t *testing.T) {
	file := write(t, fullMovie())
	var got []string
	for _, b := range walk(t, file) {
		got = append(got, strings.TrimSpace(b.kind))
	}
	want := strings.Fields(`ftyp moov mvhd
		trak tkhd edts elst mdia mdhd hdlr minf vmhd dinf dref url stbl stsd avc1 avcC stts ctts stss stsc stco stsz
		trak tkhd edts elst mdia mdhd hdlr minf smhd dinf dref url stbl stsd Opus dOps stts stsc stco stsz sgpd sbgp
		mdat`)
	if !slices.Equal(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
	if got, want := string(file[len(file)-48:][:8]), "\x00\x00\x00\x30mdat"; got != want {
		t.Errorf("before 40 bytes of samples: got %q, want %q", got, want)
	}
}

func TestHeaders(t *testing.T) {
	m := fullMovie()
	file := write(t, m)
	created := uint32(m.Created.Sub(time.Date(1904, 1, 1, 0, 0, 0, 0, time.UTC)) / time.Second)
	checkWords(t, file, "mvhd",
		0, created, created, 48000, 57600, // 1.2 s: the longer track
		1<<16, 1<<24, 0, 0,
		1<<16, 0, 0, 0, 1<<16, 0, 0, 0, 1<<30,
		0, 0, 0, 0, 0, 0, 3)
	checkWords(t, file, "tkhd",
		3, created, created, 1, 0, 57600,
		0, 0, 0, 0,
		1<<16, 0, 0, 0, 1<<16, 0, 0, 0, 1<<30,
		640<<16, 360<<16)
	checkWords(t, file, "mdhd", 0, created, created, 90000, 108000, 0x55c4<<16)
}

func TestCreationTime(t *testing.T) {
	for created, version := range map[time.Time]byte{
		{}: 0,
		time.Date(2040, 2, 6, 6, 28, 15, 0, time.UTC): 0, // the last second of 32 bits
		time.Date(2040, 2, 6, 6, 28, 16, 0, time.UTC): 1,
	} {
		m := fullMovie()
		m.Created = created
		file := write(t, m)
		for _, kind := range []string{"mvhd", "tkhd", "mdhd"} {
			if got := body(t, file, kind)[0]; got != version {
				t.Errorf("%s: got %s version %d, want %d", created, kind, got, version)
			}
		}
		if got := read(t, file).Created; !got.Equal(created) {
			t.Errorf("got %s, want %s", got, created)
		}
	}
}

func TestVideoSampleEntries(t *testing.T) {
	for _, tc := range []struct{ codec, entry, config, version, brand string }{
		{frames.H264, "avc1", "avcC", "", "avc1"},
		{frames.H265, "hvc1", "hvcC", "", ""},
		{frames.VP9, "vp09", "vpcC", "01000000", ""},
		{frames.AV1, "av01", "av1C", "", "av01"},
	} {
		t.Run(tc.codec, func(t *testing.T) {
			track := video
			track.Codec, track.Config = tc.codec, bytes.Repeat([]byte{0xab}, 23)
			m := timed(track, 0)
			file := write(t, m)
			checkHex(t, file, tc.config, tc.version+strings.Repeat("ab", 23))
			if got := binary.BigEndian.Uint32(body(t, file, tc.entry)[24:]); got != 640<<16|360 {
				t.Errorf("got %dx%d, want 640x360", got>>16, got&0xffff)
			}
			if got, want := string(body(t, file, "ftyp")[8:]), "isomiso6mp41"+tc.brand; got != want {
				t.Errorf("got brands %q, want %q", got, want)
			}
			checkSame(t, read(t, file), m)
		})
	}
}

func TestOpusHasNoPreSkip(t *testing.T) {
	track := audio
	track.Config = []byte{0, 2, 0x01, 0x38, 0, 0, 0xbb, 0x80, 0, 0, 0}
	checkHex(t, write(t, timed(track, 0)), "dOps", "00 02 0000 0000bb80 0000 00")
	if track.Config[3] != 0x38 {
		t.Error("the caller's record was changed")
	}
}

func TestOpusPreRollCovers80Milliseconds(t *testing.T) {
	for packet, distance := range map[time.Duration]string{10 * ms: "fff8", 20 * ms: "fffc", 60 * ms: "fffe"} {
		file := write(t, timed(audio, 0, packet, 2*packet))
		checkHex(t, file, "sgpd", "01000000 726f6c6c 00000002 00000001"+distance)
		checkHex(t, file, "sbgp", "00000000 726f6c6c 00000001 00000003 00000001")
	}
}

func TestEmptyTracksAreOmitted(t *testing.T) {
	f := newMovieBuilder(video, audio)
	f.add(1, 0, 10)
	if !bytes.Equal(write(t, &f.Movie), write(t, timed(audio, 0))) {
		t.Error("the file differs from one of the audio track alone")
	}
}
