//go:build !linux

package rawio

import (
	"io"
	"net"
	"os"
)

// Reader returns c.
func Reader(c net.Conn) io.Reader { return c }

// Pipe returns f.
func Pipe(f *os.File) io.ReadWriteCloser { return f }
