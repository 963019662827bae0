package finisher_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/frames"
	"github.com/sluicemedia/sluice/recording/mp4"
	"github.com/sluicemedia/sluice/recording/spool"
)

// changingAudio writes 30 s with a keyframe every 10 s. The audio alternates between Opus and AAC at
// the given seconds. The video is turned, and doubles its width at the second keyframe.
func changingAudio(t *testing.T, changes []int) finisher.Job {
	t.Helper()
	aac := frames.Track{Kind: spool.Audio, Codec: frames.AAC, Rate: 48000, Channels: 2, Config: []byte{0x11, 0x90}}
	wide := tracks[0]
	wide.Width *= 2
	dir, files, spec := t.TempDir(), 0, spoolSpec{}
	w := spool.NewWriter(spool.Head{}, func() string {
		files++
		return filepath.Join(dir, spool.Name(0, files))
	})
	for second := range 30 {
		changed, _ := slices.BinarySearch(changes, second+1)
		video, audio := spec.run(0, second), spec.run(1+2*changed, second)
		video.Units[0].Key = second%10 == 0
		if second == 10 {
			video.Units[0].Track = &wide
		}
		for i := range video.Units {
			video.Units[i].Rotation, video.Units[i].Data = 90, []byte{byte(second), byte(i)}
		}
		if changed%2 == 1 {
			audio.Track = &aac
		}
		must(0, w.Write([]spool.Run{video, audio}))
	}
	must(0, w.Close())
	return finisher.Job{Spools: must(spool.List(dir)), Dir: t.TempDir()}
}

func TestAudioChangeKeepsEveryPicture(t *testing.T) {
	for name, c := range map[string]struct{ changes, seconds []int }{ // of video in each part
		"at a keyframe":            {[]int{20}, []int{20, 10}},
		"after a keyframe":         {[]int{12}, []int{10, 20}},
		"before a keyframe":        {[]int{18}, []int{20, 10}},
		"after the first keyframe": {[]int{1}, []int{0, 30}},
		"near the end":             {[]int{29}, []int{30, 0}},
		"twice after a keyframe":   {[]int{12, 14}, []int{10, 0, 20}},
		"twice before a keyframe":  {[]int{18, 19}, []int{20, 0, 10}},
		"around a keyframe":        {[]int{9, 11}, []int{10, 0, 20}},
		"in every interval":        {[]int{8, 15, 22}, []int{10, 0, 10, 10}},
	} {
		t.Run(name, func(t *testing.T) {
			job := changingAudio(t, c.changes)
			var seconds []int
			pictures, sounds := 0, 0
			for _, p := range must(finisher.Finish(t.Context(), job)).Parts {
				data, before := must(os.ReadFile(filepath.Join(job.Dir, p.File))), pictures
				movie := must(mp4.Read(bytes.NewReader(data), int64(len(data))))
				for _, s := range movie.Samples {
					if movie.Tracks[s.Track].Kind != spool.Video {
						continue
					}
					number, at := 50*int(data[s.Offset])+int(data[s.Offset+1]), s.Time+time.Duration(p.Start)*time.Millisecond
					if number != pictures || at != time.Duration(number)*20*time.Millisecond || pictures == before && !s.Key {
						t.Fatalf("part %d: got picture %d at %v (keyframe: %t), want %d at its time, and a keyframe first", p.N, number, at, s.Key, pictures)
					}
					pictures++
				}
				seconds, sounds = append(seconds, (pictures-before)/50), sounds+p.Tracks[len(p.Tracks)-1].Frames
				v := p.Tracks[0]
				if !p.Complete || v.Kind == spool.Video && (v.Rotation != 90 || v.Turns != nil || (v.Width == 64) != (pictures > 500) || v.Packets != int64(v.Frames)) {
					t.Errorf("got %+v, want a complete part with the rotation, width and packets of its pictures", p)
				}
			}
			if !slices.Equal(seconds, c.seconds) || pictures != 1500 || sounds != 1500 {
				t.Errorf("got %d pictures in parts of %v s and %d audio frames, want %v s and 1500 of each", pictures, seconds, sounds, c.seconds)
			}
		})
	}
}
