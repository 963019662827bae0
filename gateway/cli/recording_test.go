package cli

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestRecordingCommands runs the commands on a copy of a recording in progress, which
// is what a killed node leaves behind.
func TestRecordingCommands(t *testing.T) {
	sluice := func(status int, want string, args ...string) {
		t.Helper()
		var out strings.Builder
		got := 0
		if err := run(t.Context(), append([]string{"recording"}, args...), &out, io.Discard); err != nil {
			got = 1
			if errors.As(err, new(*statusError)) {
				got = 2
			}
			out.WriteString(err.Error())
		}
		if got != status || !strings.Contains(out.String(), want) {
			t.Errorf("%v: got %d and %q, want %d and %q", args, got, &out, status, want)
		}
	}
	live, crashed, exported := t.TempDir(), t.TempDir(), t.TempDir()
	node := func(dir string) *gatewaytest.Node {
		return gatewaytest.Start(t, func(c *gateway.Config) { c.RecordDir, c.RecordMinFree, c.RecordShare = dir, 0, true })
	}
	n := node(live)
	resp, err := n.Client.Post(n.URL()+"/v1/rooms", "application/json", strings.NewReader(`{"name":"demo","record":"auto"}`))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	gatewaytest.PublishClips(t, n.URL()+"/whip/demo", gatewaytest.Way{}, &recordingtest.Sender{Clip: recordingtest.FakeAudio()})
	var id string
	gatewaytest.Eventually(t, "a frame is written", func() bool {
		list, err := recording.Read(live)
		if len(list) == 1 {
			id = list[0].ID
			_, err = recording.Export(t.Context(), filepath.Join(live, id), t.TempDir())
		}
		return id != "" && err == nil
	})
	if err := os.CopyFS(crashed, os.DirFS(live)); err != nil {
		t.Fatal(err)
	}
	sluice(0, id+"  demo", "ls", "--record-dir", crashed)
	sluice(0, "ROOM", "ls", "--data", t.TempDir())
	sluice(2, "--data", "ls", "--data", filepath.Join(crashed, "none"))
	sluice(0, "no more audio (killed)", "export", filepath.Join(crashed, id), "--to", exported)

	node(crashed)
	gatewaytest.Eventually(t, "the recording is finished", func() bool { _, err := os.Stat(filepath.Join(crashed, id, "spool")); return err != nil })
	file := filepath.Join(crashed, id, "0.mp4")
	sluice(0, "as it was recorded", "verify", file)
	sluice(0, "shared with: nobody", "verify", file)
	sluice(1, "not complete", "verify", "--complete", file)
	sluice(2, "GET /v1/recordings/{id}", "verify", filepath.Join(exported, "0.mp4"))
	sluice(0, "audio: opus", "verify", filepath.Join(exported, "0.mp4"), "--manifest", filepath.Join(crashed, id, "recording.json"))
	sluice(2, "no spool file", "export", filepath.Join(crashed, id))
	if err := os.Truncate(file, 100); err != nil {
		t.Fatal(err)
	}
	sluice(1, "altered: between bytes 0 and", "verify", file)
}

func TestRecordingCommandsEscapeControlCharacters(t *testing.T) {
	t.Parallel()
	const text = `"x\u001b[2J\u009b\r\nforged"`
	dir, id := t.TempDir(), strings.Repeat("a", 26)
	part := `{"file":` + text + `,"publication":` + text + `,"tracks":[{"kind":` + text + `,"codec":` + text + `}],"missing":[{"reason":` + text + `}]}`
	head := `{"id":"` + id + `","nodes":["n"],"state":` + text + `,"room":` + text + `,"omitted":[` + text + `],"parts":[`
	if err := os.CopyFS(dir, fstest.MapFS{
		id + "/0.mp4":          {},
		id + "/recording.json": {Data: []byte(head + part + "]}")},
		"two.json":             {Data: []byte(head + part + "," + part + "]}")},
	}); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, id, "0.mp4")
	for _, args := range [][]string{{"ls", "--record-dir", dir}, {"verify", file}, {"verify", file, "--manifest", filepath.Join(dir, "two.json")}} {
		var out strings.Builder
		if err := run(t.Context(), append([]string{"recording"}, args...), &out, io.Discard); err != nil {
			out.WriteString(err.Error())
		}
		if got := out.String(); strings.ContainsAny(got, "\x1b\u009b\r") || strings.Contains(got, "\nforged") || !strings.Contains(got, "forged") {
			t.Errorf("%v: got %q, want the text escaped", args, got)
		}
	}
}
