package ffmpeg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
)

const (
	// probeTimeout allows for loading ffmpeg's libraries from a slow disk.
	probeTimeout = 30 * time.Second
	// A failed probe is remembered for probeRetry and retryFactor times its duration, so
	// that callers rarely wait for a program that hangs.
	probeRetry, retryFactor = 10 * time.Second, 20
	// maxListing limits the output of one probe command, which is about 40 KiB.
	maxListing = 1 << 20
)

// Info describes an ffmpeg build.
type Info struct {
	Path    string
	Version string // as ffmpeg prints it, such as "5.1.9-0+deb12u1"

	encoders, decoders map[string]bool
}

// HasEncoder reports whether "ffmpeg -encoders" lists name. A listed hardware encoder
// may still lack its device.
func (i Info) HasEncoder(name string) bool { return i.encoders[name] }

// HasDecoder reports whether "ffmpeg -decoders" lists name.
func (i Info) HasDecoder(name string) bool { return i.decoders[name] }

type probeResult struct {
	info Info
	err  error
	// An error holds until retryAt, while modified is the time of the program's file.
	retryAt, modified time.Time
}

// Probe returns the version and codecs of the program. It runs ffmpeg on the first call
// only, or again some time after a failure. An error wraps ErrMissing or ctx's error.
func (t *Tool) Probe(ctx context.Context) (Info, error) {
	path, err := t.Path()
	if err != nil {
		return Info{}, err
	}
	select {
	case t.probing <- struct{}{}:
		defer func() { <-t.probing }()
	case <-ctx.Done():
		return Info{}, ctx.Err()
	}
	var modified time.Time
	if file, err := os.Stat(path); err == nil {
		modified = file.ModTime()
	}
	began := time.Now()
	if r := t.probed; r.info.Path == path || began.Before(r.retryAt) && r.err != nil && modified.Equal(r.modified) {
		return r.info, r.err
	}
	limited, cancel := context.WithTimeout(ctx, t.probeTimeout)
	defer cancel()
	info, err := t.probe(limited, path)
	switch {
	case err == nil:
	case ctx.Err() != nil:
		return Info{}, ctx.Err()
	case limited.Err() != nil:
		err = fmt.Errorf("%w: %s did not print its version and codecs within %v", ErrMissing, path, t.probeTimeout)
	case !errors.Is(err, ErrMissing):
		err = fmt.Errorf("%w: %s: %w", ErrMissing, path, err)
	}
	t.probed = probeResult{info, err, time.Now().Add(probeRetry + retryFactor*min(time.Since(began), t.probeTimeout)), modified}
	return info, err
}

func (t *Tool) probe(ctx context.Context, path string) (Info, error) {
	// The commands run together, because each spends its time loading libraries.
	var children [3]*Process
	for i, option := range []string{"-version", "-encoders", "-decoders"} {
		p, err := t.Start(ctx, Command{Name: "probe", Args: []string{"-hide_banner", option}, Outputs: 1, Check: true, Urgent: true})
		if err != nil {
			return Info{}, err
		}
		defer p.Kill()
		defer context.AfterFunc(ctx, p.Kill)() // a daemon of a wrapper script may keep the pipe open
		children[i] = p
	}
	var outputs [3]string
	for i, p := range children {
		out, err := io.ReadAll(io.LimitReader(p.Out[0], maxListing))
		if len(out) == maxListing {
			return Info{}, fmt.Errorf("it printed more than %d bytes", maxListing)
		}
		if err = errors.Join(p.Wait(), err); err != nil {
			return Info{}, err
		}
		outputs[i] = string(out)
	}
	words := strings.Fields(outputs[0])
	if len(words) < 3 || words[0] != "ffmpeg" || words[1] != "version" {
		return Info{}, errors.New(`the output of -version does not begin with "ffmpeg version"`)
	}
	return Info{Path: path, Version: words[2], encoders: parseCodecs(outputs[1]), decoders: parseCodecs(outputs[2])}, nil
}

// parseCodecs returns the names in a listing: a legend, a rule, and then lines of flags,
// name and description.
func parseCodecs(listing string) map[string]bool {
	_, table, _ := strings.Cut(listing, "------")
	names := map[string]bool{}
	for line := range strings.Lines(table) {
		if fields := strings.Fields(line); len(fields) >= 2 {
			names[fields[1]] = true
		}
	}
	return names
}
