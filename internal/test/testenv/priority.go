package testenv

import (
	"os/exec"
	"testing"
)

// KeepPriority returns a function that stops a command of root from raising its own priority.
// Chromium does that, and starves all other processes.
func KeepPriority(t testing.TB) func(*exec.Cmd) {
	t.Helper()
	setpriv := Tool(t, "setpriv")
	return func(cmd *exec.Cmd) {
		cmd.Path, cmd.Args = setpriv, append([]string{setpriv, "--bounding-set=-sys_nice", cmd.Path}, cmd.Args[1:]...)
	}
}
