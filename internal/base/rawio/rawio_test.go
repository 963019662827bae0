package rawio

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/iotest"
	"time"
)

func connect(t *testing.T) (client, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = net.Dial("tcp", l.Addr().String()); err == nil {
		server, err = l.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	return client, server
}

func TestReadsToTheEnd(t *testing.T) {
	client, server := connect(t)
	want := bytes.Repeat([]byte("frame"), 100)
	go func() {
		_, _ = client.Write(want)
		_ = client.Close()
	}()
	if err := iotest.TestReader(Reader(server), want); err != nil {
		t.Error(err)
	}
}

func TestDeadlineAndClose(t *testing.T) {
	_, server := connect(t)
	r := Reader(server)
	_ = server.SetReadDeadline(time.Now().Add(time.Millisecond))
	if _, err := r.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want the deadline", err)
	}
	_ = server.SetReadDeadline(time.Time{})
	time.AfterFunc(time.Millisecond, func() { _ = server.Close() })
	if _, err := r.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v, want net.ErrClosed", err)
	}
}

func pipe(t *testing.T) (r, w io.ReadWriteCloser) {
	t.Helper()
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = out.Close(), in.Close() })
	return Pipe(out), Pipe(in)
}

func TestPipeCarriesMoreThanFits(t *testing.T) {
	r, w := pipe(t)
	want := bytes.Repeat([]byte("frame"), 100_000)
	go func() {
		defer w.Close()
		for _, part := range [][]byte{nil, want[:7], want[7:]} {
			if n, err := w.Write(part); n != len(part) || err != nil {
				t.Errorf("wrote %d of %d bytes: %v", n, len(part), err)
			}
		}
	}()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes and %v, want %d equal ones", len(got), err, len(want))
	}
}

func TestClosedPipe(t *testing.T) {
	r, w := pipe(t)
	_ = r.Close()
	if _, err := r.Read(make([]byte, 1)); !errors.Is(err, os.ErrClosed) {
		t.Errorf("got %v, want os.ErrClosed", err)
	}
	if n, err := w.Write([]byte("frame")); n != 0 || err == nil {
		t.Errorf("got %d and %v without a reader, want an error", n, err)
	}
}
