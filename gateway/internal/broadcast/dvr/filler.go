package dvr

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/aac"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const blackInterval = 200 * time.Millisecond

// filler stands in for a track that a piece lacks, because players stop at a gap in their only
// audio or video. It is generated on request. Its name, which no stored rendition can have, says how.
type filler struct {
	format *cmaf.Format
	black  *playout.Black // nil for silence
}

// fillerName returns the name of the filler for a track.
func fillerName(t frames.Track) string {
	if t.Codec == frames.AAC {
		return fmt.Sprintf("_%s_%d_%d", t.Codec, t.Rate, t.Channels)
	}
	return "_" + t.Codec
}

func parseFiller(name string) (f filler, ok bool) {
	var err error
	switch codec, isFiller := strings.CutPrefix(name, "_"); {
	case !isFiller:
		return f, false
	case cmaf.Carries(codec):
		f.black = playout.NewBlack(frames.Track{Codec: codec})
		f.format, err = cmaf.NewVideoFormat(f.black.Track)
	case codec == frames.Opus:
		f.format, err = cmaf.NewAudioFormat(*playout.OpusTrack())
	default:
		var format aac.Format
		if _, err := fmt.Sscanf(strings.ReplaceAll(codec, "_", " "), frames.AAC+" %d %d", &format.Rate, &format.Channels); err != nil || format.Config() == nil {
			return f, false
		}
		f.format, err = cmaf.NewAudioFormat(*playout.AACTrack(format))
	}
	return f, err == nil && fillerName(f.format.Track) == name
}

// fragment returns the filler for a piece.
func (f filler) fragment(p piece) []byte {
	ticks := func(d time.Duration) int64 { return rtptime.NearestTicks(d, int64(f.format.Track.Rate)) }
	start, end := ticks(p.Position), ticks(p.Position+min(p.Duration, maxPieceLength))
	out := cmaf.Fragment{Number: p.Number + 1, Start: start}
	if f.black != nil {
		for at, step := start, ticks(blackInterval); at < end; at += step {
			data, key := f.black.Picture(len(out.Samples))
			out.Samples = append(out.Samples, cmaf.Sample{Duration: uint32(min(step, end-at)), Key: key, Data: data})
		}
		return out.Bytes()
	}
	// All frames of silence lie on one grid, so that consecutive pieces join exactly.
	silence := playout.Silence(&f.format.Track)
	step := ticks(silence.Duration)
	out.Start -= start % step
	out.Samples = slices.Repeat([]cmaf.Sample{{Duration: uint32(step), Key: true, Data: silence.Data}}, int(max(1, end/step-start/step)))
	return out.Bytes()
}
