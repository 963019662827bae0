//go:build !linux

package doctor

import (
	"context"
	"errors"
	"syscall"
)

// The kernel checks are implemented only on Linux.

func fileLimit() (uint64, error)         { return 0, errors.ErrUnsupported }
func setDontFragment(syscall.Conn) error { return errors.ErrUnsupported }

func checkClock(context.Context, *Node) []Result        { return nil }
func checkBuffers(context.Context, *Node) []Result      { return nil }
func checkSegmentation(context.Context, *Node) []Result { return nil }
