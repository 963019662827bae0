package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/sluicemedia/sluice/internal/base/printable"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/spool"
)

// recordingCmd holds the subcommands of `sluice recording`.
type recordingCmd struct {
	LS struct {
		Data      string `default:"./sluice-data" placeholder:"DIR" env:"SLUICE_DATA" help:"The --data directory of the node."`
		RecordDir string `placeholder:"DIR" env:"SLUICE_RECORD_DIR" help:"The --record-dir of the node, if it has one."`
	} `cmd:"" name:"ls" aliases:"list" help:"List a node's recordings, newest first."`
	Verify verifyCmd `cmd:"" help:"Verify that a file is unchanged since it was recorded, and list the gaps in the recording."`
	Export struct {
		File string `arg:"" help:"A spool file (.mkv), or the directory of a recording."`
		To   string `default:"." placeholder:"DIR" env:"-" help:"Directory to write to."`
	} `cmd:"" help:"Convert a complete or partial recording to MP4 or WebM without re-encoding."`
	Compose composeCmd `cmd:"" help:"Render the files of a finished recording as one MP4, with ffmpeg."`
}

// verifyCmd holds the flags of `sluice recording verify`.
type verifyCmd struct {
	File     string `arg:"" help:"A finished recording."`
	Manifest string `placeholder:"FILE" env:"-" help:"Manifest of the recording, as returned by GET /v1/recordings/{id}. Empty: recording.json next to the file."`
	Complete bool   `env:"-" help:"Also exit with status 1 if published media is missing from the recording."`
}

// runRecording runs a subcommand of `sluice recording`. The exit status is 1 for an
// altered or incomplete recording, and 2 for any other error.
func runRecording(ctx context.Context, name string, r *recordingCmd, stdout io.Writer, progress *progress) error {
	var out strings.Builder
	var err error
	switch name {
	case "recording ls":
		err = listRecordings(&out, r.LS.Data, r.LS.RecordDir)
	case "recording export <file>":
		progress.show("exporting")
		err = exportRecording(ctx, &out, r.Export.File, r.Export.To)
	case "recording compose <dir>":
		err = composeRecording(ctx, &out, r.Compose, progress)
	default:
		progress.show("verifying")
		err = verifyRecording(&out, r.Verify)
	}
	_, writeErr := io.WriteString(stdout, out.String())
	if err = errors.Join(err, writeErr); err == nil || errors.Is(err, recording.ErrAltered) || errors.Is(err, errIncomplete) {
		return err
	}
	return &statusError{statusNotRun, err}
}

var errIncomplete = errors.New("the recording is not complete")

func listRecordings(out *strings.Builder, data, dir string) error {
	list, err := recording.Read(cmp.Or(dir, filepath.Join(data, "recordings")))
	if len(list) == 0 && dir == "" && errors.Is(err, os.ErrNotExist) {
		if _, err = os.Stat(data); err != nil { // if data exists, the node has not recorded yet
			return fmt.Errorf("set --data to the node's directory: %w", err)
		}
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "ID\tROOM\tSTARTED\tLENGTH\tMIB\tSTATE\tCOMPLETE\tCOMPOSITE") // Flush returns the error
	for _, m := range list {
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%.1f\t%s\t%v\t%s\n", m.ID, printable.String(m.Room), m.Started.UTC().Format(time.RFC3339), // as above
			millis(m.Duration).Round(time.Second), float64(m.Bytes)/(1<<20), printable.String(string(m.State)), m.Complete, compositeText(m.Composite))
	}
	return errors.Join(err, w.Flush())
}

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

func exportRecording(ctx context.Context, out *strings.Builder, from, to string) error {
	res, err := recording.Export(ctx, from, to)
	for i := range res.Parts {
		p := &res.Parts[i]
		fmt.Fprintf(out, "%s: publication %s, %s, %d bytes\n", filepath.Join(to, p.File), printable.String(p.Publication), millis(p.Duration), p.Bytes)
		describePart(out, p)
	}
	if err == nil && res.Omitted != nil {
		return fmt.Errorf("%w: %w", errIncomplete, res.Omitted)
	}
	return err
}

func verifyRecording(out *strings.Builder, cmd verifyCmd) error {
	v, err := recording.Verify(cmd.File, cmd.Manifest)
	if v == nil {
		return err
	}
	m, p := v.Recording, v.Part
	fmt.Fprintf(out, "recording %s of room %s, started %s\n", m.ID, printable.String(m.Room), m.Started.UTC().Format(time.RFC3339))
	if m.Recovers != "" {
		fmt.Fprintf(out, "recovered from the backup of recording %s\n", printable.String(m.Recovers))
	}
	if m.Share {
		fmt.Fprintf(out, "shared with: %s\n", cmp.Or(printable.String(strings.Join(m.SharedWith, ", ")), "nobody"))
	}
	if c := m.Composite; c != nil && p.File == c.File {
		fmt.Fprintf(out, "composite: layout %s, %s\n", printable.String(string(c.Layout)), millis(p.Duration))
	} else {
		fmt.Fprintf(out, "part %d: publication %s, %s\n", p.N, printable.String(p.Publication), millis(p.Duration))
	}
	describePart(out, p)
	for _, item := range m.Omitted {
		fmt.Fprintf(out, "omitted: %s\n", printable.String(item))
	}
	for _, span := range v.Altered {
		fmt.Fprintf(out, "altered: between bytes %d and %d\n", span.From, span.To)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "as it was recorded: %d bytes, SHA-256 %s\n", p.Bytes, printable.String(p.SHA256))
	if m.Complete {
		out.WriteString("complete: all that was published is in the recording\n")
		return nil
	}
	out.WriteString("not complete: something that was published is not in the recording\n")
	if cmd.Complete {
		return errIncomplete
	}
	return nil
}

func describePart(out *strings.Builder, p *recording.Part) {
	for _, t := range p.Tracks {
		fmt.Fprintf(out, "  %s: %s, %d frames, %d packets lost\n", printable.String(t.Kind), printable.String(t.Codec), t.Frames, t.Lost)
		if t.WrongClock != 0 {
			fmt.Fprintf(out, "  %s: the publisher's RTP clock ran at %d Hz, not at the negotiated rate\n", printable.String(t.Kind), t.WrongClock)
		}
	}
	for _, g := range p.Missing {
		kind, reason := printable.String(g.Kind), printable.String(string(g.Reason))
		if g.Reason == spool.DroppedTrack {
			kind = "second " + kind + " track"
		}
		if g.At+g.Length >= p.Duration {
			fmt.Fprintf(out, "  at %s: no more %s (%s)\n", millis(g.At), kind, reason)
		} else {
			fmt.Fprintf(out, "  at %s: no %s for %s (%s)\n", millis(g.At), kind, millis(g.Length), reason)
		}
	}
	if p.Unlisted > 0 {
		fmt.Fprintf(out, "  and %d more gaps\n", p.Unlisted)
	}
}
