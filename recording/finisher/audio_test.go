package finisher_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/spool"
)

// audioSpool writes packets with the given durations in milliseconds. A negative
// duration is a lost packet.
func audioSpool(t *testing.T, track *frames.Track, lengths ...int) finisher.Job {
	t.Helper()
	run := spool.Run{Kind: spool.Audio, Track: track, Sync: spool.Sync{Wall: 500_000 * time.Hour}}
	var clock int64
	for _, ms := range lengths {
		if ms < 0 {
			ms, run.Holes = -ms, append(run.Holes, spool.Hole{Before: len(run.Units), Reason: spool.Loss})
		} else {
			data := make([]byte, 8*ms)
			if track.Codec == frames.Opus {
				data = map[int][]byte{10: {0xf0, 1}, 20: {0xf8, 1}, 30: {0xf3, 3}, 60: {0x18, 1}, 120: {0xfb, 6}}[ms]
			}
			run.Units = append(run.Units, frames.Unit{Time: clock, Key: true, Data: data})
		}
		clock += int64(ms) * int64(track.Rate) / 1000
	}
	name := filepath.Join(t.TempDir(), spool.Name(0, 1))
	w := spool.NewWriter(spool.Head{}, func() string { return name })
	must(0, w.Write([]spool.Run{run}))
	must(0, w.Close())
	return finisher.Job{Spools: []string{name}, Dir: t.TempDir()}
}

func TestSilenceFollowsPacketDurations(t *testing.T) {
	for _, track := range []*frames.Track{
		&tracks[1],
		{Kind: spool.Audio, Codec: frames.PCMU, Rate: 8000, Channels: 1},
		{Kind: spool.Audio, Codec: frames.PCMA, Rate: 8000, Channels: 1},
		{Kind: spool.Audio, Codec: frames.G722, Rate: 8000, Channels: 1},
	} {
		for name, c := range map[string]struct {
			lengths       []int
			silence, lost int
		}{
			"longer packets":      {lengths: []int{20, 20, 20, 20, 60, 60, 120, 120}},
			"shorter packets":     {lengths: []int{60, 60, 60, 60, 60, 60, 10, 10}},
			"a long one is lost":  {[]int{20, 20, 20, 60, -60, 60}, 3, 60},
			"a short one is lost": {[]int{60, 60, 60, 60, 60, 20, -20, 60}, 1, 20},
			"30 ms are lost":      {[]int{30, 30, -30, 30}, 2, 30},
			"10 ms are lost":      {[]int{10, 10, -10, 10}, 1, 10},
		} {
			p := must(finisher.Finish(t.Context(), audioSpool(t, track, c.lengths...))).Parts[0]
			var total, lost int64
			for _, ms := range c.lengths {
				total += int64(max(ms, -ms))
			}
			for _, g := range p.Missing {
				lost += g.Length
			}
			if got := p.Tracks[0].Silence; got != c.silence || p.Duration != total || lost != int64(c.lost) {
				t.Errorf("%s, %s: got %d silent frames and %d of %d ms missing, want %d and %d of %d",
					track.Codec, name, got, lost, p.Duration, c.silence, c.lost, total)
			}
		}
	}
}
