package rtsp

import (
	"errors"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

const maxSyncError = 45 * time.Millisecond

// wantWholeAndInSync requires every frame, with rising times. Once a wrong clock has been
// corrected, the tracks must agree with each other and with real time.
func wantWholeAndInSync(t *testing.T, quirks ...camera.Quirk) {
	t.Helper()
	const settled, length = 12 * time.Second, 35 * time.Second
	sim.Run(t, func(t *testing.T) {
		device := camera.Numbered(sim.ClientEnv(t), quirks...)
		r := mustPull(t, device.Start(t))
		type progress struct {
			interval, last, offset time.Duration
			next                   int
		}
		tracks := map[bool]*progress{true: {interval: device.Video.Interval}, false: {interval: device.Audio.Interval}}
		for began := time.Now(); time.Since(began) < length; {
			f, err := r.Read()
			if err != nil {
				t.Fatalf("%q: %v", quirks, err)
			}
			p, n := tracks[f.Format.Video], camera.Number(f.Data)
			if p.next > 0 && (n != p.next || f.PTS <= p.last) || p.next == 0 && n > audioTypeRun {
				t.Fatalf("%q: got %s frame %d at %v, want frame %d after %v", quirks, f.Format.Codec, n, f.PTS, p.next, p.last)
			}
			p.next, p.last, p.offset = n+1, f.PTS, f.PTS-time.Duration(n)*p.interval
			if skew := tracks[false].offset - tracks[true].offset; time.Since(began) > settled && (skew.Abs() > maxSyncError || p.offset.Abs() > 4*maxSyncError) {
				t.Fatalf("%q: after %v the sound is %v late, and the clock is off by %v", quirks, time.Since(began), skew, p.offset)
			}
		}
		if end := min(tracks[true].last, tracks[false].last); end < length-time.Second {
			t.Errorf("%q: a track ends at %v", quirks, end)
		}
	})
}

func TestEachQuirk(t *testing.T) {
	for _, quirk := range camera.Harmless() {
		t.Run(string(quirk), func(t *testing.T) { wantWholeAndInSync(t, quirk) })
	}
}

func TestDatagramsOfOthersAreIgnored(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := mustPull(t, camera.Numbered(sim.ClientEnv(t), camera.UDPOnly, camera.OtherSender).Start(t))
		if _, err := r.Read(); !errors.Is(err, errNoDatagrams) {
			t.Errorf("got %v, want %v", err, errNoDatagrams)
		}
	})
}
