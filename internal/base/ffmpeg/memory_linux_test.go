package ffmpeg

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// allocateArgument makes the test binary act as a child, which reserves address space as a
// hardware encoder does, and then uses 16 MiB more for each line of input.
const allocateArgument = "allocate"

func allocate() {
	const step = 16 << 20
	memory, err := syscall.Mmap(-1, 0, 1<<30, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON|syscall.MAP_NORESERVE)
	if err != nil {
		panic(err)
	}
	for in := bufio.NewScanner(os.Stdin); in.Scan(); memory = memory[step:] {
		for i := 0; i < step; i += os.Getpagesize() {
			memory[i] = 1
		}
	}
}

func startAllocator(t *testing.T, tool *Tool, room string, mebibytes int) *Process {
	t.Helper()
	p, err := tool.Start(t.Context(), Command{Room: room, Args: []string{allocateArgument}, Inputs: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	if _, err := fmt.Fprint(p.In[0], strings.Repeat("\n", mebibytes/16)); err != nil {
		t.Fatal(err)
	}
	return p
}

func TestMemoryIsLimited(t *testing.T) {
	for name, limit := range map[string]func(*Tool){
		"of one child":    func(tool *Tool) { tool.childMemory = 128 << 20 },
		"of all children": func(tool *Tool) { tool.sharedMemory = func() int64 { return 192 << 20 } },
	} {
		t.Run(name, func(t *testing.T) {
			tool := New(os.Args[0], nil)
			limit(tool)
			normal := startAllocator(t, tool, "normal", 16)
			testwait.Eventually(t, "the first child is measured", func() bool {
				tool.mu.Lock()
				defer tool.mu.Unlock()
				return normal.memory >= 16<<20
			})
			greedy := startAllocator(t, tool, "greedy", 256)
			testwait.Eventually(t, "a child is killed", func() bool { return tool.Running() < 2 })
			normal.In[0].Close()
			greedy.In[0].Close()
			if err, other := greedy.Wait(), normal.Wait(); !errors.Is(err, ErrMemory) || other != nil {
				t.Errorf("got %v, and %v for the other child; want ErrMemory and nil", err, other)
			}
		})
	}
}

func TestKernelKillsAChildFirst(t *testing.T) {
	score, err := os.ReadFile(fmt.Sprintf("/proc/%d/oom_score_adj", startShell(t, "read line", 1, 0).PID()))
	if string(score) != "1000\n" {
		t.Errorf("got %q and %v, want 1000", score, err)
	}
}
