// Command distbuild builds the archives, the deb and rpm packages, the OCI image, the npm
// package and their checksums. Run it through scripts/dist, which describes its settings.
package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const (
	module      = "github.com/sluicemedia/sluice"
	homepage    = "https://" + module
	description = "WebRTC media gateway: WHIP in, WHEP out"
	license     = "Apache-2.0"

	outputDir = "dist"
	sumsFile  = "SHA256SUMS"
)

// platform is a target of the Go compiler.
type platform struct{ os, arch string }

func (p platform) String() string { return p.os + "/" + p.arch }

// program returns the file name of the binary.
func (p platform) program() string {
	if p.os == "windows" {
		return "sluice.exe"
	}
	return "sluice"
}

var allPlatforms = []platform{
	{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"}, {"windows", "amd64"}, {"windows", "arm64"},
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: distbuild REPOSITORY")
	}
	if err := os.Chdir(args[0]); err != nil {
		return err
	}
	platforms, err := parsePlatforms(os.Getenv("PLATFORMS"))
	if err != nil {
		return err
	}
	r, err := findRelease(".", os.Getenv("VERSION"), os.Getenv("SOURCE_DATE_EPOCH"))
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "sluice-dist-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work) //nolint:errcheck // temporary files
	artifacts, err := build(r, platforms, work)
	if err != nil {
		return err
	}
	return publish(artifacts)
}

// parsePlatforms parses a list that is separated by commas or spaces. An empty list selects
// all platforms. The order of the result does not depend on that of the list.
func parsePlatforms(list string) ([]platform, error) {
	if list == clientOnly {
		return nil, nil
	}
	names := strings.Fields(strings.ReplaceAll(list, ",", " "))
	for _, name := range names {
		if !slices.ContainsFunc(allPlatforms, func(p platform) bool { return p.String() == name }) {
			return nil, fmt.Errorf("PLATFORMS: %q is not one of %v", name, allPlatforms)
		}
	}
	return slices.DeleteFunc(slices.Clone(allPlatforms), func(p platform) bool {
		return len(names) > 0 && !slices.Contains(names, p.String())
	}), nil
}

// build returns all release files. It keeps temporary files in work.
func build(r release, platforms []platform, work string) ([]file, error) {
	fmt.Fprintln(os.Stderr, "dist: version", r.version)
	client, err := buildClient(r)
	if err != nil {
		return nil, fmt.Errorf("browser client: %w", err)
	}
	artifacts := []file{client}
	if len(platforms) == 0 {
		return artifacts, nil
	}
	generated, err := generate(r, work)
	if err != nil {
		return nil, err
	}
	var linux []bundle
	for _, p := range platforms {
		fmt.Fprintln(os.Stderr, "dist: building", p)
		b, err := newBundle(r, p, generated, work)
		if err != nil {
			return nil, fmt.Errorf("%v: %w", p, err)
		}
		archive, err := buildArchive(r, b)
		if err != nil {
			return nil, fmt.Errorf("%v: archive: %w", p, err)
		}
		artifacts = append(artifacts, archive)
		if p.os != "linux" {
			continue
		}
		packages, err := buildPackages(r, b, work)
		if err != nil {
			return nil, fmt.Errorf("%v: %w", p, err)
		}
		artifacts, linux = append(artifacts, packages...), append(linux, b)
	}
	if len(linux) == 0 {
		return artifacts, nil
	}
	image, err := buildImage(r, linux, work)
	if err != nil {
		return nil, fmt.Errorf("image: %w", err)
	}
	return append(artifacts, image), nil
}

// publish replaces the files of an earlier build in dist/. It writes the checksums last, so
// that they exist only for a complete build.
func publish(artifacts []file) error {
	if err := os.MkdirAll(outputDir, 0o755); err != nil {
		return err
	}
	earlier, err := filepath.Glob(filepath.Join(outputDir, `sluice[_\-][0-9]*`))
	if err != nil {
		return err
	}
	for _, name := range append(earlier, filepath.Join(outputDir, sumsFile)) {
		if err := os.Remove(name); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	var sums []byte
	for _, a := range artifacts {
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(a.data), a.name)
	}
	for _, a := range append(artifacts, file{name: sumsFile, data: sums}) {
		name := filepath.Join(outputDir, a.name)
		if err := os.WriteFile(name, a.data, 0o644); err != nil {
			return err
		}
		fmt.Println(name)
	}
	return nil
}

// output runs a command and returns its standard output. An error includes its standard error.
func output(cmd *exec.Cmd) ([]byte, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return out, nil
}
