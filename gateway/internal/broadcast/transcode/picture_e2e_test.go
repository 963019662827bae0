//go:build e2e

package transcode

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// swatchError checks the color of a rung, as its bitstream states it. It judges the end of the newest
// whole GOP, because libvpx quantizes its keyframes and its first frames coarsely.
func swatchError(t *testing.T, all []frameio.Frame) error {
	t.Helper()
	var whole, open []frameio.Frame
	var track *frames.Track
	for _, f := range all {
		track = cmp.Or(f.Track, track)
		f.Track = track
		if f.Key {
			whole = open
			open = nil
		}
		open = append(open, f)
	}
	file, err := os.Create(filepath.Join(t.TempDir(), "rung.mkv"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	w, err := frameio.NewMatroskaWriter(file, *whole[0].Track)
	if err != nil {
		t.Fatal(err)
	}
	var millis int64
	for i, f := range whole {
		millis = int64(40 * i)
		if err := w.Write(millis, f.Key, f.Data); err != nil {
			t.Fatal(err)
		}
	}
	return recordingtest.SwatchError(recordingtest.Still(t, file.Name(), time.Duration(millis)*time.Millisecond))
}

func TestE2ERungsKeepTheColor(t *testing.T) {
	t.Parallel()
	cases := []struct {
		codec, rid string
		demand     sfu.Demand
	}{
		{"VP8", "t96", sfu.Demand{H264: sfu.NeedAll}},
		{"VP9", "t64", sfu.Demand{H264: sfu.NeedAll}},
		{"AV1", "v64", sfu.Demand{VP8: sfu.NeedAll}},
		{"H264", "v96", sfu.Demand{VP8: sfu.NeedAll}},
		{"H265", "t96", sfu.Demand{H264: sfu.NeedAll}},
	}
	var names []string
	for _, c := range cases {
		names = append(names, c.codec+" to "+c.rid)
	}
	forVersions(t, names, func(t *testing.T, i int, b *bed) {
		c := cases[i]
		clips := []*recordingtest.Clip{recordingtest.Swatch(t, c.codec, recordingtest.Full709), recordingtest.Swatch(t, c.codec, recordingtest.Limited601)}
		var step atomic.Int32
		var clip *recordingtest.Clip
		b.publish(&recordingtest.Sender{Clip: clips[0], Edit: func(_ time.Duration, f *recordingtest.Frame) {
			if f.N == 0 {
				clip = clips[step.Load()]
				f.Color = clip.Color
			}
			f.Data = clip.Frames[f.N]
		}})
		b.want(c.demand)
		rung := b.watch(c.rid)
		rung.waitMore(t, 2*len(clips[0].Frames)+1) // the first GOP may be short
		if err := swatchError(t, rung.all()); err != nil {
			t.Fatal(err)
		}
		step.Store(1)
		testwait.Eventually(t, "a job starts for the new color", func() bool { return b.counters.started.Load() > 1 })
		testwait.Eventually(t, "the rung has the right color again", func() bool {
			rung.waitMore(t, len(clips[0].Frames))
			return swatchError(t, rung.all()) == nil
		})
		rung.checkOrder(t)
	})
}

func TestE2ERungsKeepTheRotation(t *testing.T) {
	t.Parallel()
	forVersions(t, []string{"H264"}, func(t *testing.T, _ int, b *bed) {
		clip := recordingtest.Video(t, "H264", recordingtest.Small)
		b.publish(&recordingtest.Sender{Clip: clip, Edit: func(_ time.Duration, f *recordingtest.Frame) {
			f.Network = func(packets []*rtp.Packet) []*rtp.Packet {
				if err := packets[len(packets)-1].SetExtension(orientationID, []byte{1}); err != nil {
					t.Error(err)
				}
				return packets
			}
		}})
		b.want(smaller)
		rung := b.watch("t32")
		rung.waitMore(t, 5)
		if i := slices.IndexFunc(rung.all(), func(f frameio.Frame) bool { return f.Rotation != 90 }); i >= 0 {
			t.Errorf("frame %d: got the rotation %d, want 90", i, rung.all()[i].Rotation)
		}
	})
}
