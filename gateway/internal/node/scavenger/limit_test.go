package scavenger

import (
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/resource"
)

func TestSoftMemoryLimit(t *testing.T) { // not parallel: the limit is process-wide
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	dir := t.TempDir()
	groups := resource.Cgroups{Proc: dir, Mount: dir}
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	check := func(l *softLimit, when string, want int64) {
		l.update(time.Now())
		if got := debug.SetMemoryLimit(-1); got != want {
			t.Errorf("%s: got a soft limit of %d, want %d", when, got, want)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "self"), 0o755); err != nil {
		t.Fatal(err)
	}
	write("self/cgroup", "0::/\n")
	write("memory.max", "68719476736\n")

	t.Setenv("GOMEMLIMIT", "off")
	check(newSoftLimit(groups), "GOMEMLIMIT is set", math.MaxInt64)
	if err := os.Unsetenv("GOMEMLIMIT"); err != nil {
		t.Fatal(err)
	}
	l := newSoftLimit(groups)
	check(l, "64 GiB", 64<<30-128<<20)
	write("memory.max", "max\n")
	check(l, "the limit is lifted", math.MaxInt64)
}
