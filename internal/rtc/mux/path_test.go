package mux

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"
	"testing/iotest"
	"time"

	"pgregory.net/rapid"
)

func TestLabels(t *testing.T) {
	t.Parallel()
	for _, a := range []string{"127.0.0.1", "10.0.0.1", "239.255.255.255", "255.255.255.255", "::1", "2001:db8::1", "fe80::1", "101::1"} {
		if isLabel(netip.MustParseAddr(a)) {
			t.Errorf("got isLabel true for the real address %s", a)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		a, b := rapid.Uint64Range(0, 1<<42).Draw(t, "a"), rapid.Uint64Range(0, 1<<42).Draw(t, "b")
		for _, v4 := range []bool{true, false} {
			x, y := newLabel(a, v4), newLabel(b, v4)
			if !isLabel(x.Addr()) || x.Addr().Is4() != v4 || x.Port() == 0 {
				t.Fatalf("label %d: got invalid label %v", a, x)
			}
			if (x == y) != (a == b) {
				t.Fatalf("labels %d and %d: got %v and %v, want them equal only for equal numbers", a, b, x, y)
			}
		}
	})
}

func TestFrameReader(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		sent := rapid.SliceOfN(rapid.SliceOfN(rapid.Byte(), 0, MaxDatagram), 0, 30).Draw(t, "datagrams")
		var stream []byte
		for _, b := range sent {
			stream = append(binary.BigEndian.AppendUint16(stream, uint16(len(b))), b...)
		}
		var from io.Reader = bytes.NewReader(stream)
		if rapid.Bool().Draw(t, "halves") {
			from = iotest.HalfReader(from)
		}
		in := newFrameReader(from)
		for i, want := range sent {
			if got, err := in.next(); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("datagram %d of %d: got %d bytes, %v, want %d", i, len(sent), len(got), err, len(want))
			}
		}
		if _, err := in.next(); !errors.Is(err, io.EOF) {
			t.Fatalf("got %v after the last frame, want EOF", err)
		}
	})
	if _, err := newFrameReader(bytes.NewReader([]byte{0x08, 0x01})).next(); !errors.Is(err, errFrame) {
		t.Errorf("got %v for an oversized frame, want errFrame", err)
	}
}

// A peer that does not read blocks no sender, and its queue is limited.
func TestSlowConnection(t *testing.T) {
	t.Parallel()
	here, there := net.Pipe() // unbuffered: writes block until they are read
	c := &tcpConn{conn: here, wake: make(chan struct{}, 1)}
	done := make(chan struct{})
	go func() { defer close(done); c.write() }()
	b := bytes.Repeat([]byte{1}, 1200)
	taken := 0
	for c.WriteDatagram(b) {
		taken++
		if taken > 2*tcpQueue/len(b) {
			t.Fatal("the queue has no limit")
		}
	}
	if taken*len(b) < tcpKeyframe {
		t.Errorf("got %d datagrams queued, want enough for a keyframe", taken)
	}
	c.mu.Lock()
	c.queue = c.queue[:tcpKeyframe+1]
	c.since = time.Now().Add(-2 * tcpMaxDelay)
	c.mu.Unlock()
	if c.WriteDatagram(b) {
		t.Error("a datagram was queued behind stale data")
	}
	if now := time.Now(); c.Stalled(now) || !c.Stalled(now.Add(stalledAfter)) {
		t.Error("Stalled is true too early or never")
	}
	if c.dropped.Load() != 2 {
		t.Errorf("got %d dropped datagrams, want 2", c.dropped.Load())
	}
	c.end()
	if c.WriteDatagram(b) {
		t.Error("a datagram was queued after end")
	}
	select {
	case <-done:
	case <-time.After(20 * flushTimeout):
		t.Error("a peer that does not read keeps the connection open")
	}
	_ = there.Close()
	<-done
	c = (&tcpConn{since: time.Now()})
	if c.Stalled(time.Now().Add(time.Hour)) {
		t.Error("got Stalled true for an empty queue")
	}
}

func TestQueueDoesNotAllocate(t *testing.T) {
	c := &tcpConn{wake: make(chan struct{}, 1), queue: make([]byte, 0, tcpQueue)}
	b := make([]byte, 1200)
	if n := testing.AllocsPerRun(100, func() { c.WriteDatagram(b) }); n != 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
}
