package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// builder builds the programs into a directory, each when it is first needed.
type builder struct {
	root string // this source tree
	base string // the commit of the base side
	dir  string
}

// program returns the path of a side's server. The generator is a subcommand of sluice.
// With smallBuffers, the server's media socket has the buffers of a host without tuning.
func (b builder) program(ctx context.Context, s side, smallBuffers bool) (path string, err error) {
	switch s {
	case fewerRooms:
		s = sluice
	case baseAgain:
		s = base
	default:
	}
	path = b.path(s, smallBuffers)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	tree, pkg, args := b.root, ".", []string{"build", "-trimpath", "-o", path}
	switch s {
	case naive:
		pkg = "./internal/bench/naive"
	case base:
		if tree, err = b.exportBase(ctx); err != nil {
			return "", err
		}
	default:
	}
	if smallBuffers {
		overlay, err := smallBufferOverlay(tree, path)
		if err != nil {
			return "", err
		}
		args = append(args, "-overlay", overlay)
	}
	return path, runIn(ctx, tree, "go", append(args, pkg)...)
}

func (b builder) path(s side, smallBuffers bool) string {
	if smallBuffers {
		s += "-small-buffers"
	}
	return filepath.Join(b.dir, string(s))
}

// exportBase returns a directory with the files of the base commit.
func (b builder) exportBase(ctx context.Context) (string, error) {
	tree, archive := filepath.Join(b.dir, "tree"), filepath.Join(b.dir, "tree.tar")
	if _, err := os.Stat(tree); err == nil {
		return tree, nil
	}
	if err := runIn(ctx, b.root, "git", "archive", "--prefix=tree/", "--output="+archive, "--end-of-options", b.base); err != nil {
		return "", err
	}
	return tree, runIn(ctx, b.dir, "tar", "-xf", archive)
}

// smallBufferOverlay writes an overlay for go build, in which the server requests Linux's
// default limit for socket buffers. The host's limit cannot be lowered for one process.
func smallBufferOverlay(tree, prefix string) (string, error) {
	large, small := []byte("const SocketBuffer = 8 << 20"), []byte("const SocketBuffer = 212992")
	// The file now, from 5ba011f2 to e2c85941, in 15cfd28b and in 77cc350.
	for _, name := range []string{"internal/rtc/mux/socket.go", "session/internal/mux/socket.go", "internal/mux/socket.go", "session/socket.go"} {
		path := filepath.Join(tree, name)
		source, _ := os.ReadFile(path) // a missing file does not match
		if !bytes.Contains(source, large) {
			continue
		}
		overlay, err := json.Marshal(map[string]map[string]string{"Replace": {path: prefix + ".go"}})
		return prefix + ".json", errors.Join(err,
			os.WriteFile(prefix+".go", bytes.Replace(source, large, small, 1), 0o600), os.WriteFile(prefix+".json", overlay, 0o600))
	}
	return "", fmt.Errorf("paired: the sources in %s lack %q", tree, large)
}

func runIn(ctx context.Context, dir, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("paired: %s: %w\n%s", cmd, err, out)
	}
	return nil
}
