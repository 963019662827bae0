//go:build e2e && linux

package past_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// wantLipSync requires that a clip decodes without warnings, that it has at least a number of beeps,
// and that each follows its flash as in the input.
func wantLipSync(t *testing.T, clip string, input time.Duration, beeps int) {
	t.Helper()
	frames, offsets := recordingtest.Decode(t, clip), recordingtest.Offsets(t, clip)
	first, last := offsets[0], offsets[len(offsets)-1]
	t.Logf("%v frames; %d beeps are %v to %v after their flashes, and %v in the input", frames, len(offsets), first, last, input)
	if len(offsets) < beeps || max(input-first, last-input) > 40*time.Millisecond {
		t.Errorf("got beeps %v after their flashes, want %d at %v, within 40 ms", offsets, beeps, input)
	}
}

// awaitRange returns the query for the last seconds of the past, once they meet a condition. They
// begin and end inside of pieces. The node's ffmpeg has a low priority, so on a busy machine its
// output begins late.
func awaitRange(t *testing.T, r room, what string, holds func(query string) bool) (query string) {
	t.Helper()
	const maxPieces = 20
	end := r.awaitStored(time.Time{}, 7*time.Second).To
	for range maxPieces {
		query = fixture.DVRRange(end.Add(-6700*time.Millisecond), end.Add(-100*time.Millisecond))
		if holds(query) {
			return query
		}
		end = r.awaitStored(end, time.Millisecond).To
	}
	t.Fatalf("got no range with %s in %d pieces", what, maxPieces)
	return ""
}

// The node has the default settings, and finds the test's ffmpeg in PATH.
func TestE2EClipOfWHIP(t *testing.T) {
	if r := checkClipOfWHIP(t, "Opus"); r.hasStartedChild() {
		t.Error("the node has started a child process, want none")
	}
}

// checkClipOfWHIP publishes H264 and Opus to a node with some flags. The clip must have a sample entry, and lip sync.
func checkClipOfWHIP(t *testing.T, entry string, flags ...string) room {
	t.Helper()
	video, audio := recordingtest.Video(t, "H264", recordingtest.Small), recordingtest.Audio(t, "opus")
	r := startRoom(t, withDVR, flags...)
	gatewaytest.PublishClips(t, r.URLs["whip"], gatewaytest.Way{}, &recordingtest.Sender{Clip: video}, &recordingtest.Sender{Clip: audio})
	query := awaitRange(t, r, "all beeps", func(query string) bool {
		events := recordingtest.FFmpeg(t, "-v", "error", "-i", r.clip(query), "-vn", "-af", "silencedetect=n=0.2:d=0.2,ametadata=print:file=-", "-f", "null", "-")
		return strings.Count(events, "silence_end") >= 7
	})
	if !strings.Contains(r.get(fixture.DVRClip+query), entry) {
		t.Errorf("the clip has no sample entry %s", entry)
	}
	wantLipSync(t, r.clip(query), 0, 7)
	return r
}
