package fidelity

import (
	"bytes"
	"math/bits"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/media/mp4"
)

func (w *world) clip() output {
	return output{name: clip, samples: w.readMP4(0, []byte(w.get(fixture.DVRClip+w.spanQuery())))}
}

func (w *world) recording() output {
	o, file := output{name: recording}, 0
	for _, r := range (fixture.RecordingClient{T: w.t, Node: w.last}).Await("the recording has ended", fixture.AllEnded) {
		if *showLogs {
			w.t.Log(w.get("/v1/recordings/" + r.ID))
		}
		for _, part := range r.Parts {
			file++
			for _, gap := range part.Missing {
				w.gaps = append(w.gaps, string(gap.Reason))
			}
			if data := []byte(w.get(fixture.PathOf(w.t, part.URL))); part.Format == "mp4" {
				o.samples = append(o.samples, w.readMP4(file, data)...)
			} else {
				o.samples = append(o.samples, readMatroska(file, data)...)
			}
		}
	}
	return o
}

func (w *world) readMP4(file int, b []byte) (samples []sample) {
	movie, err := mp4.Read(bytes.NewReader(b), int64(len(b)))
	w.must(err)
	for _, s := range movie.Samples {
		samples = append(samples, sample{file: file, at: s.Time, data: b[s.Offset:][:s.Size]})
	}
	return samples
}

// readMatroska reads a valid file whose times are milliseconds (RFC 9559).
func readMatroska(file int, b []byte) (samples []sample) {
	const segment, cluster, timestamp, simpleBlock = 0x08538067, 0x0f43b675, 0x67, 0x23 // without their length markers
	number := func(b []byte) (n int64) {
		for _, digit := range b {
			n = n<<8 | int64(digit)
		}
		return n
	}
	varint := func() int64 {
		size := bits.LeadingZeros8(b[0]) + 1
		n := number(b[:size]) &^ (1 << (7 * size))
		b = b[size:]
		return n
	}
	for base := int64(0); len(b) > 0; {
		id, size := varint(), varint()
		switch id {
		case segment, cluster:
			continue
		case timestamp:
			base = number(b[:size])
		case simpleBlock:
			samples = append(samples, sample{file: file, at: time.Duration(base+int64(int16(number(b[1:3])))) * time.Millisecond, data: b[4:size]})
		}
		b = b[size:]
	}
	return samples
}
