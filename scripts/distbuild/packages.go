package main

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	"github.com/goreleaser/nfpm/v2/rpm"
)

const (
	unitFile     = "deploy/systemd/sluice.service"
	settingsFile = "deploy/systemd/sluice.env"
)

// packageFormat holds what differs between deb and rpm.
type packageFormat struct {
	packager nfpm.Packager
	name     string            // of the package file
	useradd  string            // the dependency that provides useradd
	ffmpeg   string            // the same for ffmpeg, whose rpm has several names
	paths    map[string]string // where further files of the bundle are installed
}

// commonPaths maps files of the bundle to where both formats install them.
var commonPaths = map[string]string{
	"sluice":                         "/usr/bin/sluice",
	settingsFile:                     "/etc/sluice/sluice.env",
	"deploy/sysctl.d/60-sluice.conf": "/usr/lib/sysctl.d/60-sluice.conf",
	"sluice.example.yaml":            "/usr/share/sluice/sluice.example.yaml",
	"man/sluice.1":                   "/usr/share/man/man1/sluice.1.gz",
	"completions/sluice.bash":        "/usr/share/bash-completion/completions/sluice",
	"completions/sluice.fish":        "/usr/share/fish/vendor_completions.d/sluice.fish",
	"README.md":                      "/usr/share/doc/sluice/README.md",
	"CHANGELOG.md":                   "/usr/share/doc/sluice/changelog.gz",
	thirdPartyLicenses:               "/usr/share/sluice/" + thirdPartyLicenses,
}

// buildPackages returns the deb and the rpm package of a Linux bundle.
func buildPackages(r release, b bundle, work string) ([]file, error) {
	rpmArch := map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[b.arch]
	formats := []packageFormat{
		{deb.Default, fmt.Sprintf("sluice_%s_%s.deb", r.version, b.arch), "passwd", "ffmpeg", map[string]string{
			unitFile:              "/lib/systemd/system/sluice.service", // Debian 12 does not allow /usr/lib here
			"completions/_sluice": "/usr/share/zsh/vendor-completions/_sluice",
			"LICENSE":             "/usr/share/doc/sluice/copyright",
		}},
		{rpm.DefaultRPM, fmt.Sprintf("sluice-%s.%s.rpm", r.version, rpmArch), "/usr/sbin/useradd", "/usr/bin/ffmpeg", map[string]string{
			unitFile:              "/usr/lib/systemd/system/sluice.service",
			"completions/_sluice": "/usr/share/zsh/site-functions/_sluice",
			"LICENSE":             "/usr/share/sluice/LICENSE",
		}},
	}
	var packages []file
	for _, format := range formats {
		contents, err := stageContents(b, format, filepath.Join(work, format.name))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", format.name, err)
		}
		var buf bytes.Buffer
		if err := format.packager.Package(packageInfo(r, b.arch, format, contents), &buf); err != nil {
			return nil, fmt.Errorf("%s: %w", format.name, err)
		}
		packages = append(packages, file{name: format.name, data: buf.Bytes()})
	}
	return packages, nil
}

func packageInfo(r release, arch string, format packageFormat, contents files.Contents) *nfpm.Info {
	return nfpm.WithDefaults(&nfpm.Info{
		Name: "sluice", Arch: arch, Version: r.packageVersion(), VersionSchema: "none", Release: "1", MTime: r.time,
		Section: "net", Priority: "optional", Maintainer: "The Sluice project <" + homepage + ">", Homepage: homepage, License: license,
		Description:     description + "\nSluice forwards live audio and video from publishers to viewers. It includes\na TURN server, recording and clustering.",
		DisableGlobbing: true,
		Depends:         []string{format.useradd}, Recommends: []string{"ca-certificates", format.ffmpeg},
		Contents: contents,
		Scripts: nfpm.Scripts{
			PreInstall: "deploy/package/preinstall.sh", PostInstall: "deploy/package/postinstall.sh",
			PreRemove: "deploy/package/preremove.sh", PostRemove: "deploy/package/postremove.sh",
		},
		RPM: nfpm.RPM{BuildHost: "localhost"},
	})
}

// stageContents writes a package's files to dir, because nfpm reads them from disk.
func stageContents(b bundle, format packageFormat, dir string) (files.Contents, error) {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, err
	}
	paths := maps.Clone(commonPaths)
	maps.Copy(paths, format.paths)
	for name := range b.files {
		if strings.HasPrefix(name, "deploy/systemd/examples/") {
			paths[name] = "/usr/share/sluice/systemd/" + path.Base(name)
		}
	}
	var contents files.Contents
	for _, owned := range []string{"/etc/sluice", "/usr/share/sluice", "/usr/share/sluice/systemd", "/usr/share/doc/sluice"} {
		contents = append(contents, &files.Content{Destination: owned, Type: files.TypeDir, FileInfo: &files.ContentFileInfo{Mode: 0o755}})
	}
	for _, name := range slices.Sorted(maps.Keys(paths)) {
		f := b.member(name, paths[name])
		if f.data == nil {
			return nil, fmt.Errorf("%s is missing", name)
		}
		content := &files.Content{Source: filepath.Join(dir, path.Base(name)), Destination: f.name, FileInfo: &files.ContentFileInfo{Mode: f.mode}}
		var err error
		switch {
		case name == unitFile:
			f.data = packagedUnit(f.data)
		case name == settingsFile: // it may get credentials for object storage
			content.Type, content.FileInfo = files.TypeConfigNoReplace, &files.ContentFileInfo{Mode: 0o640, Group: "sluice"}
		case strings.HasSuffix(f.name, ".gz"):
			f.data, err = compress(f.data)
		}
		if err == nil {
			err = os.WriteFile(content.Source, f.data, 0o600)
		}
		if err != nil {
			return nil, err
		}
		contents = append(contents, content)
	}
	return contents, nil
}

// packagedUnit returns the unit with the package's path of the program, and without the
// steps of a manual installation at its head.
func packagedUnit(unit []byte) []byte {
	_, sections, _ := strings.Cut(string(unit), "\n[Unit]\n")
	return []byte("# To change this unit, run \"systemctl edit sluice\". Examples: /usr/share/sluice/systemd\n[Unit]\n" +
		strings.ReplaceAll(sections, "/usr/local/bin/sluice", "/usr/bin/sluice"))
}
