// Command hlsjs puts the hls.js that web/package-lock.json pins into web/third_party, from
// where the build embeds it. It does nothing if the files are up to date.
//
// The package comes from the file that HLSJS_TARBALL names, or else from "npm pack", which
// uses npm's registry settings and cache. It must match the lock file's integrity hash.
package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	fetchTimeout = 2 * time.Minute
	script       = "hls.min.js"
	license      = "hls.js.LICENSE.txt"
	// stamp holds the package's hash and those of the files taken from it. go:embed omits it.
	stamp = ".integrity"
)

// errUnavailable means that there is no package to check.
var errUnavailable = errors.New("hls.js is not available")

// pin is an entry of the lock file.
type pin struct{ Version, Integrity string }

func main() {
	optional := flag.Bool("optional", false, "only warn if npm is missing or cannot fetch the package")
	flag.Parse()
	err := install("web", os.Getenv("HLSJS_TARBALL"))
	if err == nil {
		return
	}
	fmt.Fprintln(os.Stderr, "hlsjs:", err)
	if !*optional || !errors.Is(err, errUnavailable) {
		os.Exit(1)
	}
	fmt.Fprintln(os.Stderr, "hlsjs: building without it; the node will fetch it from --hlsjs-url")
}

// install updates third_party in the folder web. An empty tarball asks npm for the package.
func install(web, tarball string) error {
	want, err := readPin(filepath.Join(web, "package-lock.json"))
	if err != nil {
		return err
	}
	dir := filepath.Join(web, "third_party")
	if saved, err := os.ReadFile(filepath.Join(dir, stamp)); err == nil && string(saved) == describe(dir, want) {
		return nil
	}
	// Whatever happens next, the build must not embed other files than the pinned ones.
	for _, name := range []string{stamp, script, license} {
		if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	var archive []byte
	if tarball != "" {
		archive, err = os.ReadFile(tarball)
	} else {
		archive, err = npmPack(want.Version)
	}
	if err != nil {
		return err
	}
	if got := integrity(archive); got != want.Integrity {
		return fmt.Errorf("the package has the hash %s, but the lock file has %s for hls.js %s", got, want.Integrity, want.Version)
	}
	// The full build: the light one cannot play a separate audio rendition.
	for name, member := range map[string]string{script: "package/dist/hls.min.mjs", license: "package/LICENSE"} {
		content, err := extract(archive, member)
		if err != nil {
			return fmt.Errorf("read %s from the package: %w", member, err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, stamp), []byte(describe(dir, want)), 0o644)
}

func readPin(lockFile string) (pin, error) {
	text, err := os.ReadFile(lockFile)
	if err != nil {
		return pin{}, err
	}
	var lock struct{ Packages map[string]pin }
	if err := json.Unmarshal(text, &lock); err != nil {
		return pin{}, fmt.Errorf("%s: %w", lockFile, err)
	}
	p := lock.Packages["node_modules/hls.js"]
	if p.Version == "" || !strings.HasPrefix(p.Integrity, "sha512-") {
		return pin{}, fmt.Errorf("%s has no version and SHA-512 hash of hls.js", lockFile)
	}
	return p, nil
}

// integrity returns a hash in the format of the lock file (W3C Subresource Integrity).
func integrity(data []byte) string {
	sum := sha512.Sum512(data)
	return "sha512-" + base64.StdEncoding.EncodeToString(sum[:])
}

// describe returns the stamp of the files that are now in dir.
func describe(dir string, p pin) string {
	lines := []string{p.Integrity}
	for _, name := range []string{script, license} {
		content, _ := os.ReadFile(filepath.Join(dir, name)) // a missing file has another hash
		lines = append(lines, integrity(content))
	}
	return strings.Join(lines, "\n") + "\n"
}

func npmPack(version string) ([]byte, error) {
	dir, err := os.MkdirTemp("", "sluice-hlsjs-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // temporary files
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "npm", "pack", "--ignore-scripts", "--prefer-offline", "--fetch-retries=0", "--loglevel=error", "hls.js@"+version)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	name := "hls.js-" + version + ".tgz"
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("%w: npm pack: %w; without npm or a network, set HLSJS_TARBALL to a copy of %s", errUnavailable, err, name)
	}
	return os.ReadFile(filepath.Join(dir, name))
}

// extract returns one member of a gzipped tar archive.
func extract(archive []byte, member string) ([]byte, error) {
	plain, err := gzip.NewReader(bytes.NewReader(archive))
	if err != nil {
		return nil, err
	}
	files := tar.NewReader(plain)
	for {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil, os.ErrNotExist
		}
		if err != nil {
			return nil, err
		}
		if header.Name == member {
			return io.ReadAll(files)
		}
	}
}
