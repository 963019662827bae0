//go:build e2e

package cli

import (
	"bytes"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// The test is not parallel, because a clip's default name is in the working directory.
func TestDVRCommands(t *testing.T) {
	dir := t.TempDir()
	n := gatewaytest.Start(t, fixture.WithDVR)
	rooms := roomsOf(t, n.URL())
	spans := func() []spanView {
		return decodeOutput[struct{ Items []spanView }](t, rooms("dvr list show --json")).Items
	}
	rooms("create show").expect(t, 0)
	rooms("dvr list show").expect(t, 1, "dvr")
	rooms("update show --dvr 1h --public").expect(t, 0)
	publisher := gatewaytest.PublishClips(t, n.URL()+"/whip/show", gatewaytest.Way{}, fixture.HLSVideo(), fixture.HLSAudio())
	awaitItems(t, n, "/v1/rooms/show/dvr", 1)
	rooms("update show --locked").expect(t, 0)
	awaitItems(t, n, "/v1/rooms/show/dvr", 2)
	publisher.Close()
	span := spans()[0]
	rooms("dvr ls show").expect(t, 0, "FROM", timestamp(span.From), "yes", "public")

	t.Chdir(dir)
	from, to := span.From.In(time.FixedZone("", 3600)).Format(time.RFC3339Nano), strconv.FormatInt(span.To.Unix(), 10)
	clip := decodeOutput[savedClip](t, rooms("dvr clip show --json", "--from", from, "--to", to))
	content, err := os.ReadFile(clip.File)
	if err != nil || int64(len(content)) != clip.Bytes || !bytes.Contains(content, []byte("moov")) {
		t.Errorf("got %d bytes, %v, want an MP4 of %d", len(content), err, clip.Bytes)
	}
	if clip.From.Sub(span.From).Abs() > time.Millisecond || !clip.To.After(clip.From) {
		t.Errorf("got %+v, want the start of %+v", clip, span)
	}
	const whole = "dvr clip show --from 5m --to now -o goal.mp4"
	if both := decodeOutput[savedClip](t, rooms(whole+" --json")); !both.From.Equal(clip.From) || !both.To.After(spans()[1].From) {
		t.Errorf("got %+v, want both of %+v", both, spans())
	}
	rooms(whole).expect(t, 2, "goal.mp4 already exists")
	rooms("dvr clip show --from 5m --to now -o missing/goal.mp4").expect(t, 2, "directory of missing/goal.mp4")
	rooms("dvr clip show --from 5m --to now -o -").expect(t, 2, "not stdout")
	rooms("dvr clip show --from 5m").expect(t, 2, "--to")
	rooms("dvr clip show --from soon --to now").expect(t, 1, "from")
	rooms("dvr clip show --from 50m --to 45m").expect(t, 1)
	wantFiles(t, dir, "goal.mp4 show-"+clip.From.UTC().Format("20060102T150405Z")+".mp4")

	rooms("dvr erase show --to=").expect(t, 2, "empty")
	rooms("dvr erase show --to 2127-12-24").expect(t, 1, "2127-12-2", "in the future")
	rooms("dvr erase show --to 30m").expect(t, 0, "erased up to 2", "Z")
	rooms("dvr erase show --to 2020-01-31T18:00+01:00").expect(t, 0, "erased up to 2020-01-31T17:00:00Z")
	rooms("dvr erase show --to "+span.From.UTC().Format(time.DateOnly)).expect(t, 0)
	if got := spans(); len(got) != 2 {
		t.Errorf("got %+v, want the spans that are newer than --to", got)
	}
	rooms("dvr erase show").expect(t, 0, "asking the node to erase about ", "from "+timestamp(span.From), "was erased")
	if got := spans(); len(got) != 0 {
		t.Errorf("got %+v, want no span", got)
	}
}

func TestCommandsSayWhatTheyErase(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"delete show", "update show --reset dvr"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			rooms := roomsOf(t, startStoredShow(t))
			rooms("create plain").expect(t, 0)
			for _, harmless := range []string{"update show --dvr 30m", "dvr erase show --to 20m", "delete plain"} {
				if got := rooms(harmless); got.status != 0 || got.stderr != "" {
					t.Errorf("%s: got %+v, want no notice", harmless, got)
				}
			}
			if got := rooms(command); got.status != 0 || !strings.HasPrefix(got.stderr, "asking the node to erase about ") {
				t.Errorf("got %+v, want the amount on stderr", got)
			}
		})
	}
}

func TestErasureOfALiveRoomWarns(t *testing.T) {
	t.Parallel()
	rooms := roomsOf(t, startStoredShow(t))
	rooms("dvr erase show").expect(t, 0, "the room is live", "end the room and erase again")
}
