package rtmp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// summarize lists the frames, each new format before them, and any error but io.EOF.
func summarize(chunks []byte) string {
	_, r := publishing(chunks)
	all, err := readAll(r)
	var parts []string
	var last *bridge.Format
	for _, f := range all {
		if f.Format != last {
			last = f.Format
			if last.Video {
				parts = append(parts, fmt.Sprintf("%s %x", last.Codec, last.ParameterSets))
			} else {
				parts = append(parts, fmt.Sprintf("%s %d/%d", last.Codec, last.Rate, last.Channels))
			}
		}
		part := fmt.Sprintf("%x", f.Data)
		if f.PTS != 0 {
			part += fmt.Sprint("@", f.PTS.Milliseconds())
		}
		parts = append(parts, part)
	}
	if errors.Is(err, bridge.ErrMalformed) {
		parts = append(parts, "malformed")
	} else if !errors.Is(err, io.EOF) {
		parts = append(parts, err.Error())
	}
	return strings.Join(parts, ", ")
}

const (
	avcC = " 01 42c00b ff e1 0002 6701 01 0002 6801"
	hvcC = " 01 0000000000000000000000000000000000000000 03 02 a0 0001 0002 4001 27 0001 0002 4e01"
)

// tagCases have the bodies of messages, separated by commas.
var tagCases = map[string]struct {
	kind         byte
	bodies, want string
}{
	"H264":            {typeVideo, "1700000000" + avcC + ", 1701000021 0000000165, 2701ffffff 0000000141, 1702000000", "H264 [6701 6801], 0000000165@33, 0000000141@-1"},
	"repeated header": {typeVideo, strings.Repeat("1700000000"+avcC+", 1701000000 0000000165,", 2), "H264 [6701 6801], 0000000165, 0000000165"},
	"late header":     {typeVideo, "1700000000, 1701000000 0000000165, 1700000000" + avcC + ", 1701000000 0000000165", "H264 [], 0000000165, H264 [6701 6801], 0000000165"},
	"short lengths":   {typeVideo, "1700000000 0142c00b fd e000, 1701000000 000106 000165", "H264 [], 00000001060000000165"},
	"padding":         {typeVideo, "1701000000 00000000 0000000165, 1701000000 0000000165 0000", "H264 [], 0000000165, 0000000165"},
	"Annex B":         {typeVideo, "1701000000 00000001 6701 00000001 6588", "H264 [], 000000026701000000026588"},
	"long NAL unit":   {typeVideo, "1701000000 ffffffff 65", "malformed"},
	"short header":    {typeVideo, "1700000000 0142c00b ff e1 0009 67", "malformed"},
	"many sets":       {typeVideo, "1700000000 0142c00b ff e0 41" + strings.Repeat("000168", 65), "malformed"},
	"short tag":       {typeVideo, "1701", "malformed"},
	"not frames":      {typeVideo, "5700, d4 'hvc1 02, 94 'hvc1 02, 92 'hvc1,", ""},
	"H265 as 12":      {typeVideo, "1c00000000" + hvcC + ", 1c01000001 000000022601", "H265 [4001], 000000022601@1"},
	"H265":            {typeVideo, "90 'hvc1" + hvcC + ", 91 'hvc1 000001 000000022601, a3 'hvc1 000000020201", "H265 [4001], 000000022601@1, 000000020201"},
	"AV1":             {typeVideo, "90 'av01 81000000 0a01aa 2a01bb, 91 'av01 1200 3408ccdd", "AV1 [0a01aa], 360802ccdd"},
	"long OBU":        {typeVideo, "91 'av01 327f00", "malformed"},
	"modifier":        {typeVideo, "97 02 000001 01 'vp09 82", "VP9 [], 82"},
	"one track":       {typeVideo, "91 'vp09 aa, 96 01 'vp09 01 bb, 96 01 'vp09 00 cc", "VP9 [], aa, cc"},
	"many tracks":     {typeVideo, "96 13 'avc1 02 000001 ff 01 000005 0000000165", "H264 [], 0000000165"},
	"many codecs":     {typeVideo, "96 21 'av01 01 000001 ff 'vp09 00 000001 82", "VP9 [], 82"},
	"other video":     {typeVideo, "12 aa, 91 'what bb", "Sorenson H263 [], aa, unknown [], bb"},
	"AAC":             {typeAudio, "af00, af01 00, af00 1208, af01 aa, af00 1208, af01 bb, af00 11b0, af01 cc", "AAC 44100/1, aa, bb, AAC 48000/6, cc"},
	"HE-AAC":          {typeAudio, "af00 2b118800, af01 aa, af00 eb8a0800, af01 bb", "AAC 48000/2, aa, AAC 44100/2, bb"},
	"AAC program":     {typeAudio, "af00 1180 04c40400 2110, af01 aa", "AAC 48000/4, aa"},
	"ADTS":            {typeAudio, "af01 fff14c80013ffc aabb", "AAC 48000/2, aabb"},
	"no AAC header":   {typeAudio, "af00 ff," + strings.Repeat("af01 aa,", maxUndescribed+1), "AAC without a valid header 0/0, aa"},
	"AAC tracks":      {typeAudio, "90 'mp4a 1190, 94 'mp4a 0002, 95 00 'mp4a 01 1208, 95 01 'mp4a 01 bb, 91 'mp4a aa", "AAC 48000/2, aa"},
	"MP3":             {typeAudio, "2f fffb9400, 91 '.mp3 ffe318c0", "MP3 48000/2, fffb9400, MP3 8000/1, ffe318c0"},
	"G.711":           {typeAudio, "72 d5, 83 ffff", "PCMA 8000/1, d5, PCMU 8000/2, ffff"},
	"Opus":            {typeAudio, "91 'Opus f8, 90 'Opus 'OpusHead 01 06 0000 80bb0000 0000 01 0402, 91 'Opus f8", "opus 48000/2, f8, multistream Opus 48000/6, f8"},
	"other audio":     {typeAudio, "b2 aa, 91 'ac-3 bb", "Speex 0/0, aa, AC-3 0/0, bb"},
	"bad metadata":    {typeData, "02 ffff 03", ""},
}

func TestTags(t *testing.T) {
	for name, c := range tagCases {
		var messages []message
		for body := range strings.SplitSeq(c.bodies, ",") {
			messages = append(messages, message{kind: c.kind, body: data(body)})
		}
		if got := summarize(wire(messages...)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

const (
	audioOfTwo  = " 000002 08 01000000 " // the length, type and stream of a full header
	chunksOfOne = "02 000000 000004 01 00000000 00000001 "
)

var chunkCases = map[string]struct{ chunks, want string }{
	"header types":    {"04 00000a" + audioOfTwo + "8201 c4 8202 44 000005 000002 08 8203 84 000001 8204 c4 8205", "01@10, 02@20, 03@25, 04@26, 05@27"},
	"long IDs":        {chunksOfOne + "0001 000001" + audioOfTwo + "82 010101 000002" + audioOfTwo + "82 c10100 01 c10101 02", "01@1, 02@2"},
	"extended time":   {chunksOfOne + "04 ffffff" + audioOfTwo + "01000000 82 c4 01000000 01", "01@16777216"},
	"not repeated":    {chunksOfOne + "04 ffffff" + audioOfTwo + "01000000 82 c4 01 84 000001 82 c4 02", "01@16777216, 02@16777217"},
	"wrap at 32 bits": {"04 ffffff" + audioOfTwo + "ffffffff 8201 84 000002 8202", "01@4294967295, 02@4294967297"},
	"wrap at 31 bits": {"04 ffffff" + audioOfTwo + "7fffffff 8201 04 000001" + audioOfTwo + "8202", "01@2147483647, 02@2147483649"},
	"earlier time":    {"04 000009" + audioOfTwo + "8201 04 000001" + audioOfTwo + "8202", "01@9, 02@1"},
	"abort":           {"04 000000 000100 08 01000000" + strings.Repeat("00", 128) + " 02 000000 000004 02 00000000 00000004 04 000000" + audioOfTwo + "8201", "01"},
	"aggregate":       {"04 000064 000022 16 01000000 08 000002 00000501 000000 8201 0000000d 08 000002 00001901 000000 8202 0000000d", "01@100, 02@120"},
	"short aggregate": {"04 000000 000002 16 01000000 0800", "malformed"},
	"no header":       {"c9", "malformed"},
	"nested message":  {chunksOfOne + "04 000000" + audioOfTwo + "82 04", "malformed"},
	"chunk size 0":    {"02 000000 000004 01 00000000 00000000", "malformed"},
	"large frame":     {"04 000000 810000 09 01000000", "malformed"},
	"large metadata":  {"04 000000 010001 12 01000000", "malformed"},
	"unfinished":      {chunksOfOne + "04 000000 800000 09 01000000 00 05 000000 800000 09 01000000 00 06 000000" + audioOfTwo, "malformed"},
	"unpublish":       {"03 000000 00000f 11 00000000 00 02000b 'FCUnpublish c9", ""},
}

func TestChunks(t *testing.T) {
	for name, c := range chunkCases {
		if got := strings.TrimPrefix(summarize(data(c.chunks)), "PCMU 8000/1, "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestLargestFrame(t *testing.T) {
	body := append(data("91 'vp09"), make([]byte, bridge.MaxFrameSize+1)...)
	largest := message{kind: typeVideo, body: body[:len(body)-1]}
	_, r := publishing(wire(controlMessage(typeChunkSize, 1<<30), largest, largest, message{kind: typeVideo, body: body}))
	if all, err := readAll(r); len(all) != 2 || !errors.Is(err, errFrameSize) {
		t.Errorf("got %d frames and %v, want 2 and %v", len(all), err, errFrameSize)
	}
}

// Memory that a reader has allocated and dropped is outside the node's limit until it is collected.
func TestIncompleteFrameLeavesNoGarbage(t *testing.T) {
	in := wire(controlMessage(typeChunkSize, 1<<30), message{kind: typeVideo, body: make([]byte, bridge.MaxFrameSize)})
	_, r := publishing(in[:len(in)-1])
	held, reported := 0, 0
	r.Meter(func(change int) { held += change; reported = max(reported, held) })
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := readAll(r)
	runtime.ReadMemStats(&after)
	if allocated := int(after.TotalAlloc - before.TotalAlloc); !errors.Is(err, io.EOF) || reported != connectionSize+bridge.MaxFrameSize || allocated > reported*11/10 {
		t.Errorf("got %v with %d bytes allocated and %d reported, want the end and %d", err, allocated, reported, connectionSize+bridge.MaxFrameSize)
	}
	r.Release()
	if held != connectionSize {
		t.Errorf("got %d bytes held after Release, want only the %d of the connection", held, connectionSize)
	}
}

func TestAcknowledgementAndPong(t *testing.T) {
	in := wire(controlMessage(typeWindowSize, 1), eventMessage(eventPing, 77))
	s, r := publishing(in)
	_, _ = readAll(r)
	total := len(greeting(wire(connectRoom, publishKey))) + len(in)
	if want := wire(controlMessage(typeAck, uint32(total)), eventMessage(eventPong, 77)); !bytes.Equal(s.out.Bytes(), want) {
		t.Errorf("got %x, want %x", s.out.Bytes(), want)
	}
}

func FuzzChunks(f *testing.F) {
	for _, c := range chunkCases {
		f.Add(data(c.chunks))
	}
	f.Fuzz(func(t *testing.T, chunks []byte) {
		_, r := publishing(chunks)
		if _, err := readAll(r); !errors.Is(err, io.EOF) && !errors.Is(err, bridge.ErrMalformed) {
			t.Errorf("got %v, want the end or a malformed stream", err)
		}
	})
}

func FuzzTags(f *testing.F) {
	for _, c := range tagCases {
		f.Add(c.kind, data(strings.ReplaceAll(c.bodies, ",", " ',, ")))
	}
	f.Fuzz(func(t *testing.T, kind byte, bodies []byte) {
		var r reader
		for body := range bytes.SplitSeq(bodies, []byte(",,")) {
			frame, err := r.decode(message{kind: kind, body: body})
			if err != nil {
				return
			}
			for c := (cursor{rest: frame.Data}); len(c.rest) > 0 && hasNALUnits(frame.Format.Codec); {
				if len(c.prefixed(4)) == 0 {
					t.Fatalf("got %x, want complete NAL units", frame.Data)
				}
			}
		}
	})
}

// BenchmarkRead reads one second of video at 2.5 Mbit/s, in the chunks of OBS.
func BenchmarkRead(b *testing.B) {
	frame := message{kind: typeVideo, body: nalu.Append(data("2701000000"), make([]byte, 10400))}
	second := slices.Repeat(appendChunks(nil, frame, clientChunkSize), 30)
	s, r := publishing(wire(controlMessage(typeChunkSize, clientChunkSize)))
	b.ReportAllocs()
	for b.Loop() {
		s.in = bytes.NewReader(second)
		for range 30 {
			must(r.Read())
		}
	}
}

func TestMetadataAnnouncesAudio(t *testing.T) {
	for id, want := range map[any]bool{10: true, "mp4a": true, 0: false, -1: false, nil: false} {
		var r reader
		must(r.decode(message{kind: typeData, body: appendAMF(nil, "@setDataFrame", "onMetaData", ecmaArray{{"audiocodecid", id}})}))
		if got := r.Announced().Audio; got != want {
			t.Errorf("%v: got %t, want %t", id, got, want)
		}
	}
}

func TestDroppedTracks(t *testing.T) {
	for name, c := range tagCases {
		var r reader
		for body := range strings.SplitSeq(c.bodies, ",") {
			_, _ = r.decode(message{kind: c.kind, body: data(body)}) // TestTags checks the result
		}
		want := bridge.Tracks{Audio: name == "AAC tracks", Video: slices.Contains([]string{"one track", "many tracks", "many codecs"}, name)}
		if got := r.Dropped(); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestADTSCorrectsTheSequenceHeader(t *testing.T) {
	var a audioTrack
	must(a.decode([]byte("\xaf\x00\x12\x10")))
	if f := must(a.decode([]byte("\xaf\x01\xff\xf1\x60\x40\x01\x5f\xfcabc"))).Format; f.Rate != 16000 || f.Channels != 1 {
		t.Errorf("got %+v, want mono at 16 kHz", f)
	}
}

func TestEncoderSendsItsLastCommands(t *testing.T) {
	unpublish, deleteStream := commandMessage(0, "FCUnpublish", 5, nil, "key"), commandMessage(0, "deleteStream", 6, nil, 1)
	for wait, commands := range map[time.Duration][]message{closeTimeout / 10: {unpublish, deleteStream}, closeTimeout: {unpublish}} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			defer client.Close()
			var sending sync.WaitGroup
			defer sending.Wait()
			sending.Go(func() {
				for _, m := range commands {
					if _, err := client.Write(wire(m)); err != nil {
						t.Error(err)
					}
					time.Sleep(closeTimeout / 10)
				}
			})
			began := time.Now()
			if _, err := readAll(&reader{conn: newConn(server)}); !errors.Is(err, io.EOF) || time.Since(began) != wait {
				t.Errorf("got %v after %v, want the end after %v", err, time.Since(began), wait)
			}
		})
	}
}
