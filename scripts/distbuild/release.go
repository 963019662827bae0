package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// release identifies what is built.
type release struct {
	version string    // semantic version without a leading v
	commit  string    // empty outside a git repository
	time    time.Time // of every file
}

const (
	maxVersionLength = 100 // an image tag has at most 128 characters

	// Zip files hold times from 1980, and rpm files up to 2106.
	minEpoch = 315532800
	maxEpoch = 1<<32 - 1
)

// versionPattern matches a semantic version without build metadata, whose + an image tag
// cannot hold. The groups are MAJOR.MINOR., PATCH and -PRERELEASE.
var versionPattern = regexp.MustCompile(`^((?:(?:0|[1-9]\d{0,8})\.){2})(0|[1-9]\d{0,8})(-[0-9A-Za-z]+(?:[.-][0-9A-Za-z]+)*)?$`)

// findRelease describes the source in dir. The arguments version and epoch override what
// git reports, unless they are empty.
func findRelease(dir, version, epoch string) (release, error) {
	r := release{version: "0.0.0-0", time: time.Unix(minEpoch, 0).UTC()}
	if _, err := os.Stat(filepath.Join(dir, ".git")); err == nil {
		if r, err = describeCommit(dir); err != nil {
			return r, err
		}
	}
	if version != "" {
		r.version = strings.TrimPrefix(version, "v")
	}
	if len(r.version) > maxVersionLength || !versionPattern.MatchString(r.version) {
		return r, fmt.Errorf("VERSION: %q is not like 1.2.3 or 1.2.3-rc.1, with at most %d characters", r.version, maxVersionLength)
	}
	if epoch != "" {
		seconds, err := strconv.ParseInt(epoch, 10, 64)
		if err != nil || seconds < 0 || seconds > maxEpoch {
			return r, fmt.Errorf("SOURCE_DATE_EPOCH: %q is not a number of seconds from 0 to %d", epoch, int64(maxEpoch))
		}
		r.time = time.Unix(max(seconds, minEpoch), 0).UTC()
	}
	return r, nil
}

// describeCommit returns the release of the checked-out commit.
func describeCommit(dir string) (release, error) {
	var err error
	git := func(args ...string) []string {
		if err != nil {
			return nil
		}
		var out []byte
		out, err = output(exec.Command("git", append([]string{"-C", dir, "-c", "versionsort.suffix=-"}, args...)...))
		return strings.Fields(string(out))
	}
	head := git("log", "-1", "--no-show-signature", "--format=%H %ct")
	exact := highestVersion(git("tag", "--no-column", "--sort=-version:refname", "--points-at=HEAD"))
	previous := highestVersion(git("tag", "--no-column", "--sort=-version:refname", "--merged=HEAD"))
	modified := len(git("status", "--porcelain", "--", ":!"+outputDir)) > 0
	if err != nil {
		return release{}, err
	}
	seconds, err := strconv.ParseInt(head[1], 10, 64)
	if err != nil {
		return release{}, fmt.Errorf("commit time: %w", err)
	}
	r := release{version: exact, commit: head[0], time: time.Unix(seconds, 0).UTC()}
	if exact == "" || modified {
		r.version = snapshotPrefix(previous) + r.time.Format("0.20060102150405.g") + r.commit[:7]
	}
	if modified {
		r.version += ".dirty"
	}
	return r, nil
}

// highestVersion returns the version of the first tag of the form vVERSION, or "".
func highestVersion(sortedTags []string) string {
	for _, tag := range sortedTags {
		if version, ok := strings.CutPrefix(tag, "v"); ok && versionPattern.MatchString(version) {
			return version
		}
	}
	return ""
}

// snapshotPrefix returns the start of the versions of commits after the given release. Like
// Go's pseudo-versions, they sort after that release and before any later one.
func snapshotPrefix(previous string) string {
	m := versionPattern.FindStringSubmatch(previous)
	switch {
	case m == nil:
		return "0.0.0-"
	case m[3] != "":
		return previous + "."
	default:
		patch, _ := strconv.Atoi(m[2]) // the pattern allows nine digits
		return m[1] + strconv.Itoa(patch+1) + "-"
	}
}

// packageVersion returns the version for deb and rpm. There, a tilde sorts before the
// release, and a hyphen would start the package's revision.
func (r release) packageVersion() string {
	return strings.ReplaceAll(strings.Replace(r.version, "-", "~", 1), "-", ".")
}
