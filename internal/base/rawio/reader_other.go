//go:build !linux

package rawio

import (
	"io"
	"net"
)

// Reader returns c.
func Reader(c net.Conn) io.Reader { return c }
