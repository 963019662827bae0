package main

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestParsePlatforms(t *testing.T) {
	for list, want := range map[string]string{
		"":                          fmt.Sprint(allPlatforms),
		"windows/arm64,linux/amd64": "[linux/amd64 windows/arm64]",
		"linux/arm64 linux/arm64":   "[linux/arm64]",
	} {
		if got, err := parsePlatforms(list); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%q: got %v, %v, want %s", list, got, err, want)
		}
	}
	if _, err := parsePlatforms("linux/amd64,linux"); err == nil || !strings.Contains(err.Error(), `"linux"`) {
		t.Errorf("got %v, want an error that names the platform", err)
	}
}

// TestVersionsSort follows a repository's history, and compares its versions with dpkg.
func TestVersionsSort(t *testing.T) {
	dir, previous := t.TempDir(), "0~"
	const commit = "git -c user.name=test -c user.email=test@example.org commit --allow-empty -m test"
	for i, step := range []struct{ script, want string }{
		{"git init; " + commit, "0.0.0-0.20260101000000.g"},
		{commit + "; git tag unrelated; git tag v2", "0.0.0-0.20260102000000.g"},
		{"git tag v0.9.0-rc.1", "0.9.0-rc.1"},
		{commit, "0.9.0-rc.1.0.20260104000000.g"},
		{"git tag v0.9.0-rc.2", "0.9.0-rc.2"},
		{"git tag v0.9.0; mkdir dist; touch dist/file", "0.9.0"},
		{commit, "0.9.1-0.20260107000000.g"},
		{"git tag v0.10.0", "0.10.0"},
		{"touch new.go", "0.10.1-0.20260107000000.g"},
	} {
		cmd := exec.Command("sh", "-ec", step.script)
		cmd.Dir = dir
		cmd.Env = append(cmd.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", fmt.Sprintf("GIT_COMMITTER_DATE=2026-01-%02dT00:00:00Z", i+1))
		if _, err := output(cmd); err != nil {
			t.Fatal(err)
		}
		r, err := findRelease(dir, "", "")
		want := step.want
		if err == nil && strings.HasSuffix(want, ".g") {
			want += r.commit[:7]
		}
		if step.script == "touch new.go" {
			want += ".dirty"
		}
		if err != nil || r.version != want {
			t.Fatalf("after %s: got %q, %v, want %q", step.script, r.version, err, want)
		}
		if _, err := output(exec.Command("dpkg", "--compare-versions", previous, "lt", r.packageVersion())); err != nil {
			t.Error(err)
		}
		previous = r.packageVersion()
	}
}

func TestReleaseWithoutGit(t *testing.T) {
	dir := t.TempDir()
	r, err := findRelease(dir, "v1.2.3-my-build", "1700000000")
	if err != nil || r.version != "1.2.3-my-build" || r.packageVersion() != "1.2.3~my.build" || r.time.Unix() != 1700000000 {
		t.Errorf("got %+v, %v, want the given version and time", r, err)
	}
	for _, version := range []string{"1.2", "01.2.3", "1.2.3+build", "1.2.3-", "1.2.3 -X a=b", "../1.2.3", "1.2.3\n", "1.2.3-" + strings.Repeat("a", 100)} {
		if _, err := findRelease(dir, version, ""); err == nil || !strings.HasPrefix(err.Error(), "VERSION") {
			t.Errorf("%q: got %v, want an error about VERSION", version, err)
		}
	}
	for _, epoch := range []string{"today", "-1", "4294967296"} {
		if _, err := findRelease(dir, "", epoch); err == nil || !strings.HasPrefix(err.Error(), "SOURCE_DATE_EPOCH") {
			t.Errorf("%q: got %v, want an error about SOURCE_DATE_EPOCH", epoch, err)
		}
	}
}

func TestWindowsArchive(t *testing.T) {
	r := release{version: "1.2.3", time: time.Unix(1700000000, 0).UTC()}
	b := bundle{platform{"windows", "arm64"}, map[string][]byte{"sluice.exe": []byte("program"), "man/sluice.1": []byte("page")}}
	archive, err := buildArchive(r, b)
	if err != nil || archive.name != "sluice_1.2.3_windows_arm64.zip" {
		t.Fatalf("got %q, %v, want a zip file", archive.name, err)
	}
	reader, err := zip.NewReader(bytes.NewReader(archive.data), int64(len(archive.data)))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range b.files {
		if got, err := fs.ReadFile(reader, "sluice_1.2.3_windows_arm64/"+name); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, want)
		}
	}
	for _, f := range reader.File {
		if !f.Modified.Equal(r.time) {
			t.Errorf("%s: got the time %v, want %v", f.Name, f.Modified, r.time)
		}
	}
}

func TestHeaderLicense(t *testing.T) {
	for module, file := range headerLicenses {
		root := t.TempDir()
		name := filepath.Join(root, file)
		dir := filepath.Dir(name)
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte("// Terms.\n\npackage p\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := findHeaderLicense(module, root, dir); err != nil || string(got[file]) != "// Terms.\n" {
			t.Errorf("got %q, %v, want the header", got, err)
		}
		if got, err := findHeaderLicense(module, root, filepath.Join(root, "other")); err != nil || len(got) > 0 {
			t.Errorf("another package: got %q, %v, want nothing", got, err)
		}
		if got, err := findHeaderLicense(module+".1", root, dir); err != nil || len(got) > 0 {
			t.Errorf("another version: got %q, %v, want nothing", got, err)
		}
	}
}
