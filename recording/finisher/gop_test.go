package finisher_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/mp4"
	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/spool"
)

// changingAudio writes 30 s with a keyframe every 10 s. The audio alternates between Opus and AAC at
// the given seconds. The video is turned, and doubles its width at second 10. Later keyframes come
// lead pictures after their seconds.
func changingAudio(t *testing.T, changes []int, lead int) finisher.Job {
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
		video.Units[0].Key = second == 0
		video.Units[lead].Key = second%10 == 0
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
	for name, c := range map[string]struct {
		changes []int
		lead    int
		want    [][2]int // the pictures of each part that has any
	}{
		"at a keyframe":           {[]int{20}, 0, [][2]int{{0, 1000}, {1000, 1500}}},
		"just before a keyframe":  {[]int{20}, 5, [][2]int{{0, 1005}, {1005, 1500}}},
		"between keyframes":       {[]int{12}, 0, [][2]int{{0, 600}, {500, 1500}}},
		"after the last keyframe": {[]int{29}, 0, [][2]int{{0, 1450}, {1000, 1500}}},
		"around a keyframe":       {[]int{9, 11}, 0, [][2]int{{0, 450}, {0, 550}, {500, 1500}}},
		"twice":                   {[]int{12, 14}, 0, [][2]int{{0, 600}, {500, 700}, {500, 1500}}},
		"too often":               {[]int{12, 14, 16, 18}, 0, [][2]int{{0, 600}, {500, 700}, {500, 1000}, {1000, 1500}}},
	} {
		t.Run(name, func(t *testing.T) {
			job := changingAudio(t, c.changes, c.lead)
			var got [][2]int
			sounds := 0
			for _, p := range must(finisher.Finish(t.Context(), job)).Parts {
				data, next := must(os.ReadFile(filepath.Join(job.Dir, p.File))), -1
				movie := must(mp4.Read(bytes.NewReader(data), int64(len(data))))
				for _, s := range movie.Samples {
					if movie.Tracks[s.Track].Kind != spool.Video {
						continue
					}
					number, at := 50*int(data[s.Offset])+int(data[s.Offset+1]), s.Time+time.Duration(p.Start)*time.Millisecond
					if next < 0 && s.Key {
						next, got = number, append(got, [2]int{number})
					}
					if number != next || at != time.Duration(number)*20*time.Millisecond {
						t.Fatalf("part %d: got picture %d at %v, want %d at its time, and a keyframe first", p.N, number, at, next)
					}
					next++
					got[len(got)-1][1] = next
				}
				sounds += p.Tracks[len(p.Tracks)-1].Frames
				v := p.Tracks[0]
				if !p.Complete || v.Kind == spool.Video && (v.Rotation != 90 || v.Turns != nil || (v.Width == 64) != (next > 500) || v.Packets != int64(v.Frames)) {
					t.Errorf("got %+v, want a complete part with the rotation, width and packets of its pictures", p)
				}
			}
			if !slices.Equal(got, c.want) || sounds != 1500 {
				t.Errorf("got the pictures %v and %d audio frames, want %v and 1500", got, sounds, c.want)
			}
		})
	}
}
