package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/osfile"
)

// clipCmd holds the flags of `sluice rooms dvr clip`.
type clipCmd struct {
	roomArg `embed:""`
	From    string `required:"" placeholder:"TIME" env:"-" help:"Start of the clip: a time such as 2030-01-31T18:00:00Z, Unix seconds, or an age such as 5m. Without a zone, it is UTC. The clip begins at the keyframe before it."`
	To      string `required:"" placeholder:"TIME" env:"-" help:"End of the clip, in the same forms, or now."`
	Output  string `short:"o" placeholder:"FILE" env:"-" help:"File to create. It must not exist. By default, ROOM-TIME.mp4 with the time at which the clip begins. After a change of codec or tracks, the clip continues in NAME-2.mp4, and so on."`
}

// savedClip is the output of `sluice rooms dvr clip --json`, for each file.
type savedClip struct {
	File  string    `json:"file"`
	From  time.Time `json:"from"`
	To    time.Time `json:"to"`
	Bytes int64     `json:"bytes"`
}

// run saves the range, in several files if its codec or its tracks change.
func (c clipCmd) run(ctx context.Context, api *apiClient, stdout io.Writer) error {
	if c.Output == "-" {
		return &statusError{statusNotRun, errors.New("--output: want the name of a file, not stdout")}
	}
	var first string // the name of the first file
	for part := 1; ; part++ {
		clip, rest, err := c.download(ctx, api)
		if err != nil && part > 1 {
			return fmt.Errorf("the clip is incomplete: its part from %s was not saved: %w", c.From, err)
		} else if err != nil {
			return err
		}
		if err := clip.print(api, stdout); err != nil || rest == "" {
			return err
		}
		from, to, _ := strings.Cut(rest, "/")
		if from == c.From {
			return fmt.Errorf("the clip is incomplete: the node cannot read its video from %s", from)
		}
		c.From = from
		c.To = to
		first = cmp.Or(first, clip.File)
		extension := filepath.Ext(first)
		c.Output = fmt.Sprintf("%s-%d%s", strings.TrimSuffix(first, extension), part+1, extension)
	}
}

// download saves one file. rest is the range that remains, as in the header Sluice-Rest, or "".
func (c clipCmd) download(ctx context.Context, api *apiClient) (clip savedClip, rest string, err error) {
	query := url.Values{"from": {c.From}, "to": {c.To}}
	body, header, err := api.download(ctx, "/dvr/"+url.PathEscape(c.Room)+"/clip.mp4?"+query.Encode())
	if err != nil {
		return clip, "", err
	}
	defer func() { _ = body.Close() }() // read-only
	clip, err = c.save(body, header.Get("Sluice-Range"))
	if err != nil {
		return clip, "", &statusError{statusNotRun, err}
	}
	return clip, header.Get("Sluice-Rest"), nil
}

func (s savedClip) print(api *apiClient, stdout io.Writer) error {
	if api.JSON {
		return json.NewEncoder(stdout).Encode(s)
	}
	return api.printStatus(stdout, "%s: from %s to %s, %s, %d bytes", s.File,
		s.From.UTC().Format(time.RFC3339Nano), s.To.UTC().Format(time.RFC3339Nano), s.To.Sub(s.From).Round(time.Millisecond), s.Bytes)
}

// save writes the body of a clip whose Sluice-Range is times.
func (c clipCmd) save(body io.Reader, times string) (clip savedClip, err error) {
	from, to, _ := strings.Cut(times, "/")
	if clip.From.UnmarshalText([]byte(from)) != nil || clip.To.UnmarshalText([]byte(to)) != nil {
		return clip, errors.New("the response has no valid Sluice-Range header; is --url a sluice node?")
	}
	clip.File = cmp.Or(c.Output, c.Room+"-"+clip.From.UTC().Format("20060102T150405Z")+".mp4")
	clip.Bytes, err = createComplete(clip.File, 0o666, body)
	return clip, err
}

// createComplete copies content to a new file, which gets its name only when it is complete. It
// returns the file's size, and never replaces another file.
func createComplete(name string, mode os.FileMode, content io.Reader) (size int64, err error) {
	if err := checkAbsent(name); err != nil {
		return 0, err
	}
	work, err := os.MkdirTemp(filepath.Dir(name), ".sluice-")
	if err != nil {
		return 0, fmt.Errorf("write to the directory of %s: %w", name, err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	f, err := os.OpenFile(filepath.Join(work, "partial"), os.O_WRONLY|os.O_CREATE, mode) //nolint:gosec // the user names the directory
	if err != nil {
		return 0, err
	}
	size, err = io.Copy(f, content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return 0, fmt.Errorf("the transfer failed after %d bytes, so %s was not created: %w", size, name, err)
	}
	if os.Link(f.Name(), name) == nil {
		return size, nil
	}
	// Either the name was taken during the transfer, or the file system has no hard links.
	if err := checkAbsent(name); err != nil {
		return 0, err
	}
	return size, osfile.Rename(f.Name(), name)
}

func checkAbsent(name string) error {
	if _, err := os.Lstat(name); err == nil {
		return fmt.Errorf("%s already exists: choose another name with --output", name)
	}
	return nil
}
