package errno

import (
	"net"
	"os"
	"syscall"
	"testing"
)

func TestErrorsOfThisSystem(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, inUse := net.Listen("tcp", l.Addr().String())
	_ = l.Close()
	_, refused := net.Dial("tcp", l.Addr().String())
	_, foreign := net.Listen("tcp", "192.0.2.1:0")
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	_ = r.Close()
	_, broken := w.WriteString("x")

	errs := map[syscall.Errno]error{syscall.EADDRINUSE: inUse, syscall.ECONNREFUSED: refused, syscall.EADDRNOTAVAIL: foreign, syscall.EPIPE: broken}
	for want, err := range errs {
		for posix := range errs {
			if got := Is(err, posix); got != (posix == want) {
				t.Errorf("Is(%v, %v): got %t", err, posix, got)
			}
		}
	}
}
