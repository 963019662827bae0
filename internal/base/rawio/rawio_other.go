//go:build !linux

package rawio

import (
	"io"
	"net"
	"os"
	"time"
)

// Reader returns c.
func Reader(c net.Conn) io.Reader { return c }

// Pipe returns f.
func Pipe(f *os.File) io.ReadWriteCloser { return f }

// Batcher returns a function that does nothing.
func Batcher(net.Conn) func(time.Duration) { return func(time.Duration) {} }
