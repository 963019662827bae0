package ffmpeg

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/test/testledger"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// allocateArgument makes the test binary act as a child, which reserves address space as a
// hardware encoder does, and then uses 16 MiB more for each line of input.
const allocateArgument = "allocate"

func allocate() {
	const step = 16 << 20
	mapped, err := syscall.Mmap(-1, 0, 1<<30, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON|syscall.MAP_NORESERVE)
	if err != nil {
		panic(err)
	}
	for in := bufio.NewScanner(os.Stdin); in.Scan(); mapped = mapped[step:] {
		for i := 0; i < step; i += os.Getpagesize() {
			mapped[i] = 1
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
		"of one child":   func(tool *Tool) { tool.childMemory = 128 << 20 },
		"of the machine": func(tool *Tool) { tool.availableMemory = func() int64 { return 128 << 20 } },
	} {
		t.Run(name, func(t *testing.T) {
			tool := New(os.Args[0], nil)
			limit(tool)
			normal, greedy := startAllocator(t, tool, "normal", 16), startAllocator(t, tool, "greedy", 256)
			testwait.Eventually(t, "a child is killed", func() bool { return tool.Running() < 2 })
			normal.In[0].Close()
			greedy.In[0].Close()
			if err, other := greedy.Wait(), normal.Wait(); !errors.Is(err, ErrMemory) || other != nil {
				t.Errorf("got %v, and %v for the other child; want ErrMemory and nil", err, other)
			}
		})
	}
}

// Each of a room's children is smaller than the only child of another.
func TestRoomWithMostMemoryGivesWay(t *testing.T) {
	ledger := testledger.Start(t, 256<<20) // children may use 192 MiB
	tool := New(os.Args[0], nil).WithLedger(ledger)
	normal := startAllocator(t, tool, "normal", 64)
	testwait.Eventually(t, "the first child is charged", func() bool { return normal.account.Size() >= 64<<20 })
	var greedy []*Process
	for range 4 {
		greedy = append(greedy, startAllocator(t, tool, "greedy", 0))
	}
	for _, p := range greedy {
		_, _ = fmt.Fprint(p.In[0], "\n\n\n") // it may have been killed
	}
	testwait.Eventually(t, "a child is killed", func() bool { return tool.Running() < 5 })
	killed := 0
	for _, p := range greedy {
		p.In[0].Close()
		if err := p.Wait(); errors.Is(err, ErrMemory) && errors.Is(err, memory.ErrShort) {
			killed++
		}
	}
	normal.In[0].Close()
	if err := normal.Wait(); killed == 0 || err != nil {
		t.Errorf("got %d children killed, and %v for the other room; want at least one and nil", killed, err)
	}
	if left := ledger.Usage(0).Bytes["processes"]; left != 0 {
		t.Errorf("got %d bytes charged without children, want 0", left)
	}
}

func TestChildOfLargestRoomIsRefused(t *testing.T) {
	ledger := testledger.Start(t, testledger.Small)
	tool := New(os.Args[0], nil).WithLedger(ledger)
	testledger.MakeShort(t, ledger, "greedy")
	if _, err := tool.Start(t.Context(), Command{Room: "greedy", Args: []string{allocateArgument}}); !errors.Is(err, memory.ErrShort) {
		t.Errorf("got %v, want %v", err, memory.ErrShort)
	}
	startAllocator(t, tool, "normal", 0)
}

func TestKernelKillsAChildFirst(t *testing.T) {
	score, err := os.ReadFile(fmt.Sprintf("/proc/%d/oom_score_adj", startShell(t, "read line", 1, 0).PID()))
	if string(score) != "1000\n" {
		t.Errorf("got %q and %v, want 1000", score, err)
	}
}
