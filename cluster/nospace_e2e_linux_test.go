//go:build e2e

package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// The kernel really refuses to grow the files. Whichever write that hits, the node
// keeps running and loses no acknowledged write.
func TestNoSpace(t *testing.T) {
	dir := t.TempDir()
	cmd := exec.Command(os.Args[0], "-test.run=^TestNoSpaceChild$", "-test.v")
	cmd.Env = append(os.Environ(), fullDir+"="+dir)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	var committed int
	for line := range strings.Lines(string(out)) {
		if _, err := fmt.Sscanf(line, "committed %d", &committed); err == nil {
			break
		}
	}
	n := open(t, dir)
	rooms := n.Rooms("", 0)
	if committed < 4 || len(rooms) < committed+1 || len(rooms) > committed+2 {
		t.Errorf("got %d rooms, want %d and the one created after recovery\n%s", len(rooms), committed, out)
	}
	if _, ok := n.Room("again"); !ok {
		t.Error("the room created after recovery is missing")
	}
}
