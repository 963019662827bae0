package main

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
)

// file is a release file or a member of one. A name that ends in a slash is a directory.
type file struct {
	name  string
	data  []byte
	mode  fs.FileMode
	owner int // user and group ID
}

// bundle holds the files for one platform, by their names in its archive. The packages
// and the image select from them.
type bundle struct {
	platform
	files map[string][]byte
}

const thirdPartyLicenses = "THIRD_PARTY_LICENSES"

// generatedFiles maps files to the arguments with which sluice prints them.
var generatedFiles = map[string][]string{
	"completions/sluice.bash": {"completion", "bash"},
	"completions/_sluice":     {"completion", "zsh"},
	"completions/sluice.fish": {"completion", "fish"},
	"man/sluice.1":            {"help", "--man"},
	"sluice.example.yaml":     {"config", "sample"},
}

// linuxFiles are patterns of the repository's files that Linux bundles hold under the same
// names, so that the installation steps are the same in a clone and in an archive.
var linuxFiles = []string{"deploy/systemd/sluice.*", "deploy/systemd/examples/*.conf", "deploy/sysctl.d/*.conf"}

// goCommand returns a go command for a platform that ignores the caller's choice of CPU features.
func goCommand(p platform, args ...string) *exec.Cmd {
	cmd := exec.Command("go", args...)
	cmd.Env = append(os.Environ(), "GOOS="+p.os, "GOARCH="+p.arch, "GOAMD64=v1", "GOARM64=v8.0")
	return cmd
}

// compile builds the program, unless it is up to date, and returns its path.
func compile(r release, p platform, work string) (string, error) {
	program := filepath.Join(work, p.os+"_"+p.arch, p.program())
	_, err := output(goCommand(p, "build", "-buildvcs=auto", "-ldflags=-s -X "+module+"/internal/base/version.Release="+r.version, "-o", program, "."))
	return program, err
}

// generate builds the program for this machine and returns the files that it prints.
func generate(r release, work string) (map[string][]byte, error) {
	program, err := compile(r, platform{runtime.GOOS, runtime.GOARCH}, work)
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for name, args := range generatedFiles {
		cmd := exec.Command(program, args...)
		cmd.Env = []string{} // the caller's settings must not reach the output
		files[name], err = output(cmd)
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

// newBundle builds the program for a platform and collects the files that go with it.
func newBundle(r release, p platform, generated map[string][]byte, work string) (bundle, error) {
	b := bundle{p, maps.Clone(generated)}
	program, err := compile(r, p, work)
	if err != nil {
		return b, err
	}
	sources := map[string]string{p.program(): program, "LICENSE": "LICENSE", "README.md": "README.md", "CHANGELOG.md": "CHANGELOG.md"}
	if p.os == "linux" {
		for _, pattern := range linuxFiles {
			names, _ := filepath.Glob(pattern) // fails only for a malformed pattern
			for _, name := range names {
				sources[filepath.ToSlash(name)] = name
			}
		}
	}
	for name, source := range sources {
		b.files[name], err = os.ReadFile(source)
		if err != nil {
			return b, err
		}
	}
	b.files[thirdPartyLicenses], err = collectLicenses(p)
	return b, err
}

// member returns the file with the given name in the bundle, under a new name.
func (b bundle) member(name, newName string) file {
	if name == b.program() {
		return file{name: newName, data: b.files[name], mode: 0o755}
	}
	return file{name: newName, data: b.files[name], mode: 0o644}
}
