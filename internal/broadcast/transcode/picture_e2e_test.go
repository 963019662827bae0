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

	"github.com/sluicemedia/sluice/internal/media/frameio"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
	"github.com/sluicemedia/sluice/sfu"
)

// swatchError checks the color of a rung's newest keyframe, as its bitstream states it.
func swatchError(t *testing.T, all []frameio.Frame) error {
	t.Helper()
	var key frameio.Frame
	for _, f := range all {
		f.Track = cmp.Or(f.Track, key.Track)
		if f.Key {
			key = f
		}
	}
	file, err := os.Create(filepath.Join(t.TempDir(), "rung.mkv"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	w, err := frameio.NewMatroskaWriter(file, *key.Track)
	if err == nil {
		err = w.Write(0, true, key.Data)
	}
	if err != nil {
		t.Fatal(err)
	}
	return recordingtest.SwatchError(recordingtest.Still(t, file.Name(), 0))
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
		rung.waitMore(t, 5)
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
