//go:build !unix

package systemd

import (
	"errors"
	"syscall"
)

func store(string, string, syscall.Conn) error { return errors.ErrUnsupported }
