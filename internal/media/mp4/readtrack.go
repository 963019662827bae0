package mp4

import (
	"slices"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// readEntries returns the sample entries of a trak box: at least one, and all of the same codec.
func readEntries(trak fields, number int) (entries []*frames.Track, err error) {
	mdhd := find(trak, "mdia", "mdhd")
	v := mdhd.version()
	mdhd.wide(v)
	mdhd.wide(v)
	rate := mdhd.u32()
	if rate == 0 || rate > maxRate {
		return nil, errForeign
	}
	stsd := find(trak, "mdia", "minf", "stbl", "stsd")
	stsd.take(8)
	for kind, entry := range childBoxes(stsd) {
		var t frames.Track
		for name, c := range codecs {
			if c.entry == kind {
				t = readEntry(name, entry)
			}
		}
		t.Rate, entries = rate, append(entries, &t)
		if t.Codec == "" || t.Codec != entries[0].Codec {
			return nil, errForeign
		}
		if err := checkCodec(&t, number); err != nil {
			return nil, err
		}
	}
	if len(entries) == 0 {
		return nil, errForeign
	}
	return entries, nil
}

// readEntry parses a sample entry written by boxWriter.entry.
func readEntry(codec string, entry fields) frames.Track {
	entry.take(16)
	t := frames.Track{Kind: "video", Codec: codec}
	if codecs[codec].audio {
		t.Kind, t.Channels = "audio", int(entry.u16())
		entry.take(10)
	} else {
		entry.take(8)
		t.Width, t.Height = int(entry.u16()), int(entry.u16())
		entry.take(50)
	}
	config := find(entry, codecs[codec].config)
	switch codec {
	case frames.VP9:
		config.version()
	case frames.AAC:
		config = readStreamDescriptor(config)
	}
	t.Config = slices.Clone(config)
	return t
}
