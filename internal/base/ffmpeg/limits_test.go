package ffmpeg

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testenv"
)

func TestEveryInputHasAPixelLimit(t *testing.T) {
	args := slices.Concat(strings.Fields("-v error -i a"), PixelLimit(8), strings.Fields("-f rawvideo -i b -i c out"))
	got := strings.Join(New("", nil).WithMaxPixels(800).limitPixels(args), " ")
	if want := "-v error -max_pixels 66436 -i a -max_pixels 65545 -f rawvideo -i b -max_pixels 66436 -i c out"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestMemoryLimitFollowsPixels(t *testing.T) {
	for pixels, want := range map[int]int64{0: 1 << 30, 640 * 360: 1 << 30, 8192 * 4320: 4 << 30} {
		if got := New("", nil).WithMaxPixels(pixels).childMemory; got != want {
			t.Errorf("%d pixels: got %d bytes, want %d", pixels, got, want)
		}
	}
}

// The limits hold for every child only while Tool.Start is the one place that starts a process.
func TestNoOtherPackageStartsProcesses(t *testing.T) {
	root := testenv.ModuleDir(t)
	exempt := regexp.MustCompile(`^(\.[^/]|scripts/|internal/bench/paired/|internal/base/ffmpeg/|internal/test/testenv/|web/node_modules/)|(test|testdata)/|_test\.go$`)
	starts := regexp.MustCompile(`\b(exec\.(Command|Cmd)|(os|syscall)\.StartProcess|syscall\.(Fork)?Exec\b)`)
	checked := 0
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && exempt.MatchString(path+"/"):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || exempt.MatchString(path):
			return nil
		}
		source, err := os.ReadFile(filepath.Join(root, path))
		checked++
		mayStart := bytes.Contains(source, []byte("exec.")) || bytes.Contains(source, []byte("Exec")) || bytes.Contains(source, []byte("StartProcess"))
		if mayStart && starts.Match(source) { // the expression is slow
			t.Errorf("%s starts a process: use Tool.Start", path)
		}
		return err
	})
	if err != nil || checked == 0 {
		t.Errorf("got %v after %d files", err, checked)
	}
}
