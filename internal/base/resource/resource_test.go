package resource

import (
	"os"
	"path/filepath"
	"testing"
)

// groups writes /proc/self/cgroup and the files of control groups.
func groups(t *testing.T, own string, files map[string]string) Cgroups {
	t.Helper()
	c := Cgroups{Proc: t.TempDir(), Mount: t.TempDir()}
	write := func(path, text string) {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write(filepath.Join(c.Proc, "self/cgroup"), own)
	for name, text := range files {
		write(filepath.Join(c.Mount, name), text)
	}
	return c
}

func TestCPU(t *testing.T) {
	for name, tc := range map[string]struct {
		own   string
		files map[string]string
		want  CPU
	}{
		"no groups":           {"", nil, CPU{}},
		"version 2, no limit": {"0::/a", map[string]string{"a/cpu.max": "max 100000"}, CPU{}},
		"version 1, no limit": {"1:cpu:/", map[string]string{"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"}, CPU{}},
		"version 2, the parent is lower": {"0::/a/b", map[string]string{
			"a/b/cpu.max": "150000 100000", "a/cpu.max": "25000 50000", "a/cpu.stat": "usage_usec 5\nnr_periods 9\nnr_throttled 4",
		}, CPU{0.5, 9, 4}},
		"version 1 in a container": {"3:cpuset:/x\n2:cpu,cpuacct:/docker/1\n0::/", map[string]string{
			"cpu/cpu.cfs_quota_us": "150000", "cpu/cpu.cfs_period_us": "100000", "cpu/cpu.stat": "nr_periods 2\nnr_throttled 1",
		}, CPU{1.5, 2, 1}},
	} {
		if got := groups(t, tc.own, tc.files).CPU(); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestBudget(t *testing.T) {
	runtime := Runtime{Total: 300, Needed: 200}
	for name, tc := range map[string]struct {
		own   string
		files map[string]string
		want  uint64
	}{
		"version 2, no limit": {"0::/", map[string]string{"memory.max": "max", "memory.high": "max"}, 0},
		"version 1, no limit": {"4:memory:/", map[string]string{"memory/memory.limit_in_bytes": "9223372036854771712"}, 0},
		"the page cache is free": {"0::/", map[string]string{
			"memory.max": "800", "memory.current": "790", "memory.stat": "anon 300\nactive_file 90\ninactive_file 400",
		}, 700},
		"others use some": {"4:memory:/a", map[string]string{
			"memory/a/memory.limit_in_bytes": "800", "memory/a/memory.usage_in_bytes": "500", "memory/a/memory.stat": "inactive_file 1\ntotal_inactive_file 50",
		}, 550},
		"version 1, the dentry cache is free": {"4:memory:/", map[string]string{
			"memory/memory.limit_in_bytes": "800", "memory/memory.usage_in_bytes": "790", "memory/memory.kmem.usage_in_bytes": "490",
		}, 700},
		"others use all": {"0::/", map[string]string{"memory.max": "800", "memory.current": "1100"}, 1},
		"memory.high":    {"0::/a/b", map[string]string{"a/b/memory.max": "1600", "a/memory.high": "800"}, 700},
	} {
		if got, want := groups(t, tc.own, tc.files).Budget(runtime), (Memory{Used: 200, Limit: tc.want}); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestWithin(t *testing.T) {
	for _, tc := range [][3]uint64{{0, 0, 0}, {0, 5, 5}, {5, 0, 5}, {5, 3, 3}, {3, 5, 3}} {
		if got := (Memory{Limit: tc[0]}).Within(tc[1]).Limit; got != tc[2] {
			t.Errorf("%d within %d: got %d, want %d", tc[0], tc[1], got, tc[2])
		}
	}
}

func TestReadRuntime(t *testing.T) {
	if r := ReadRuntime(); r.Needed == 0 || r.Needed > r.Total {
		t.Errorf("got %+v, want 0 < Needed <= Total", r)
	}
}
