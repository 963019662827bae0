//go:build !linux

package doctor

import (
	"context"
	"errors"
	"syscall"
)

// The kernel checks are implemented only on Linux.

var errUnsupported = errors.New("not supported on this system")

func fileLimit() (uint64, error)         { return 0, errUnsupported }
func freeSpace(string) (uint64, error)   { return 0, errUnsupported }
func setDontFragment(syscall.Conn) error { return errUnsupported }

func checkClock(context.Context, *Node) []Result        { return nil }
func checkBuffers(context.Context, *Node) []Result      { return nil }
func checkSegmentation(context.Context, *Node) []Result { return nil }
