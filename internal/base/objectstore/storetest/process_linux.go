package storetest

import "syscall"

// dieWithParent ends the server even if the test binary crashes or times out.
func dieWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
