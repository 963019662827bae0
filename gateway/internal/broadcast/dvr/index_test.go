package dvr

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"
)

// FuzzIndex repairs the checksums of its input, so that the records reach their decoders.
func FuzzIndex(f *testing.F) {
	f.Add(writeOpenChunk(f, 3).index, int64(1<<20))
	f.Fuzz(func(t *testing.T, input []byte, mediaSize int64) {
		input = bytes.Clone(input)
		for b := input; len(b) >= recordPrefix && int64(binary.BigEndian.Uint32(b)) <= int64(len(b)-recordPrefix); {
			end := recordPrefix + int(binary.BigEndian.Uint32(b))
			binary.BigEndian.PutUint32(b[4:], crc32.ChecksumIEEE(b[recordPrefix:end]))
			b = b[end:]
		}
		x := parseIndex(input, mediaSize)
		if again := parseIndex(input[:x.size], mediaSize); len(again.pieces) != len(x.pieces) {
			t.Errorf("got %d pieces in the valid part, want %d", len(again.pieces), len(x.pieces))
		}
		var entries []entry
		held := &heldChunk{}
		for i, p := range x.pieces {
			entries = append(entries, entry{&x.pieces[i], held, x})
			for _, m := range p.Media {
				for frame := range m.frames {
					if frame.Offset < 0 || frame.Size < 0 || m.Offset+int64(frame.Offset+frame.Size) > mediaSize {
						t.Errorf("got the frame %+v of %+v, which is outside of %d bytes", frame, m.extent, mediaSize)
					}
				}
			}
		}
		for _, u := range usedRenditions(entries) {
			u.variant("")
			renderMedia(entries, u.name, 0, targetFor(entries, false), false)
		}
		b := newClipBuilder(entries, 0, 1<<60)
		b.movie.Sources = append(b.movie.Sources, nil)
		for _, e := range entries {
			b.add(e)
		}
		_, _ = b.finish() // it may fail, but must not panic
	})
}

func FuzzNames(f *testing.F) {
	c := chunk{chunkID: chunkID{5, testStream}, count: 1}
	for _, name := range []string{c.name(), testSeries.seriesName(), "5-1.mp4", "5-1_2-720p.m4s", "5-0-_AAC_44100_2.mp4", "../a.1"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		isSafe := !bytes.ContainsAny([]byte(name), `/\`)
		if c, ok := parseChunk(name); ok {
			if again, _ := parseChunk(c.name()); again != c || !isSafe {
				t.Errorf("%q: got %+v, and then %+v", name, c, again)
			}
		}
		if s, ok := parseSeries(name); ok && (!isSafe || s.room[0] == '.') {
			t.Errorf("%q is taken for a series", name)
		}
		file, ok := parseFileName(name)
		if ok && min(file.number, file.more) < 0 {
			t.Errorf("%q: got %+v", name, file)
		}
		if fill, ok := parseFiller(file.rendition); ok && len(fill.fragment(piece{Duration: pieceLength})) > 64<<10 {
			t.Errorf("%q is a large filler", name)
		}
	})
}
