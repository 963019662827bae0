package cmaf

import (
	"bytes"
	"slices"
	"testing"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/fmp4"
	"github.com/bluenviron/mediacommon/v2/pkg/seekablebuffer"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

var videoCodecs = []string{frames.H264, frames.H265, frames.VP9, frames.AV1}

func blackFormat(t *testing.T, codec string) (format *Format, keyframe []byte) {
	t.Helper()
	black := playout.NewBlack(frames.Track{Codec: codec})
	format, err := NewVideoFormat(black.Track)
	if err != nil {
		t.Fatal(err)
	}
	keyframe, _ = black.Picture(0)
	return format, keyframe
}

func TestVideoFormats(t *testing.T) {
	for i, want := range []string{"avc1.42c01f", "hvc1.1.6.L60.90", "vp09.00.11.08", "av01.0.00M.08"} {
		format, _ := blackFormat(t, videoCodecs[i])
		var init fmp4.Init
		if err := init.Unmarshal(bytes.NewReader(format.Init)); err != nil || format.Codecs != want {
			t.Errorf("got %q, %v, want %q", format.Codecs, err, want)
		}
	}
}

// FuzzVideoFormat requires that no record of a sufficient length is refused or changed.
func FuzzVideoFormat(f *testing.F) {
	for i, codec := range videoCodecs {
		f.Add(uint8(i), playout.NewBlack(frames.Track{Codec: codec}).Track.Config)
		f.Add(uint8(i), bytes.Repeat([]byte{0xff}, 30))
	}
	f.Fuzz(func(t *testing.T, n uint8, record []byte) {
		codec := videoCodecs[n%4]
		format, err := NewVideoFormat(frames.Track{Codec: codec, Width: 160, Height: 80, Config: record})
		if err != nil && len(record) >= 23 && codec != frames.VP9 || err == nil && !bytes.Contains(format.Init, record) {
			t.Errorf("%s: got %v, want an initialization section with %x", codec, err, record)
		}
	})
}

func TestFragmentIsLikeTheLibrarys(t *testing.T) {
	samples := []Sample{{3000, 0, true, []byte("key")}, {1500, 0, false, []byte("delta")}, {10, -3000, false, []byte("b")}}
	for n := range samples {
		f := Fragment{Number: 7, Start: 1<<40 + 5, Samples: samples[:n+1]}
		track := &fmp4.PartTrack{ID: trackID, BaseTime: uint64(f.Start)}
		for _, s := range f.Samples {
			track.Samples = append(track.Samples, &fmp4.Sample{Duration: s.Duration, PTSOffset: s.Offset, IsNonSyncSample: !s.Key, Payload: s.Data})
		}
		var want seekablebuffer.Buffer
		part := fmp4.Part{SequenceNumber: 7, Tracks: []*fmp4.PartTrack{track}}
		if err := part.Marshal(&want); err != nil || !bytes.Equal(f.Bytes(), want.Bytes()) || f.Size() != want.Len() {
			t.Errorf("got %x, want %x (%v)", f.Bytes(), want.Bytes(), err)
		}
	}
}

func TestSetFilter(t *testing.T) {
	hevc, key := blackFormat(t, frames.H265)
	avc, avcKey := blackFormat(t, frames.H264)
	units, _ := nalu.Split(key)
	slice, delimiter := nalu.Append(nil, units[3]), nalu.Append(nil, []byte("\x46\x01\x10"))
	withNewPPS := append(nalu.Append(nil, []byte("\x44\x01new")), slice...)
	var filter SetFilter
	for _, step := range []struct {
		name     string
		format   *Format
		in, want []byte
	}{
		{"the first keyframe", hevc, key, slice},
		{"H264", avc, avcKey, avcKey},
		{"after a change", hevc, key, key},
		{"with a delimiter", hevc, slices.Concat(delimiter, key), slices.Concat(delimiter, slice)},
		{"another PPS", hevc, withNewPPS, withNewPPS},
		{"the old PPS again", hevc, key, key},
	} {
		if got := filter.Apply(step.format, step.in); !bytes.Equal(got, step.want) {
			t.Errorf("%s: got %x, want %x", step.name, got, step.want)
		}
	}
}
