//go:build !linux

package udp

import "errors"

// batch is not available: only Linux has recvmmsg(2).
type batch struct{}

func newBatch(*Conn, int) *batch { return nil }

func (*batch) read(Handler, func(bool)) error { return errors.ErrUnsupported }

// Coalesce does nothing, because it needs reading in batches.
func (*Conn) Coalesce() error { return nil }
