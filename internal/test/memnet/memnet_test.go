package memnet

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const (
	address = "127.0.0.1:80"
	rtt     = 100 * time.Millisecond
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestConnectionUnderFaults(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(*Network, *Host)
		after time.Duration
		err   error
	}{
		"none":            {func(*Network, *Host) {}, rtt / 2, nil},
		"short partition": {func(n *Network, h *Host) { time.AfterFunc(time.Second, n.Partition(h)) }, time.Second, nil},
		"long partition":  {func(n *Network, h *Host) { n.Partition(h) }, deadPeerTimeout, syscall.ETIMEDOUT},
		"cannot send":     {func(_ *Network, h *Host) { h.CutOutgoing() }, deadPeerTimeout, syscall.ETIMEDOUT},
		"sends again":     {func(_ *Network, h *Host) { time.AfterFunc(time.Second, h.CutOutgoing()) }, time.Second, nil},
		"cannot receive":  {func(_ *Network, h *Host) { h.CutIncoming() }, rtt / 2, nil},
		"freeze":          {func(_ *Network, h *Host) { time.AfterFunc(time.Minute, h.Freeze()) }, time.Minute, nil},
		"deadline":        {func(_ *Network, h *Host) { h.Freeze() }, time.Hour, os.ErrDeadlineExceeded},
		"crash":           {func(_ *Network, h *Host) { h.Crash() }, rtt / 2, io.EOF},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := New(0)
			far := n.Host("far", rtt)
			l := must(far.Listen(t.Context(), "tcp", address))
			client, server := must(n.Host("near", 0).DialContext(t.Context(), "tcp", address)), must(l.Accept())
			start := time.Now()
			_ = client.SetReadDeadline(start.Add(time.Hour))
			c.fault(n, far)
			_, _ = server.Write([]byte("x"))
			if _, err := client.Read(make([]byte, 1)); !errors.Is(err, c.err) || time.Since(start) != c.after {
				t.Errorf("%s: got %v after %v, want %v after %v", name, err, time.Since(start), c.err, c.after)
			}
		})
	}
}

func TestDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(0)
		a, b := n.Host("", 0), n.Host("", 0)
		want := func(from *Host, want error) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if _, err := from.DialContext(ctx, "tcp", address); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		want(a, syscall.ECONNREFUSED)
		must(b.Listen(t.Context(), "tcp", address))
		if _, err := a.Listen(t.Context(), "tcp", address); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("a second listener: got %v, want EADDRINUSE", err)
		}
		for _, cut := range []func() func(){func() func() { return n.Partition(b) }, b.CutOutgoing, b.CutIncoming} {
			heal := cut()
			want(a, context.DeadlineExceeded)
			want(n.Outside(), nil)
			heal()
			want(a, nil)
		}
		b.Crash()
		want(a, syscall.ECONNREFUSED)
	})
}

func TestWriteWaitsForTheReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := New(0).Outside()
		l := must(h.Listen(t.Context(), "tcp", address))
		client, server := must(h.DialContext(t.Context(), "tcp", address)), must(l.Accept())
		start := time.Now()
		time.AfterFunc(time.Second, func() { must(server.Read(make([]byte, 1))) })
		must(client.Write(make([]byte, bufferSize)))
		must(client.Write([]byte("x")))
		if time.Since(start) != time.Second {
			t.Errorf("the write took %v, want 1s", time.Since(start))
		}
	})
}

func TestDatagramLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		h := n.Host("", 0)
		from, to := must(h.ListenUDP(netip.AddrPort{})), must(n.Host("", 0).ListenUDP(netip.AddrPort{}))
		want := func(least, most int) {
			t.Helper()
			for range 1000 {
				must(from.WriteTo([]byte("x"), to.LocalAddr()))
			}
			_ = to.SetReadDeadline(time.Now().Add(time.Second))
			got := -1
			for err := error(nil); err == nil; got++ {
				_, _, err = to.ReadFrom(make([]byte, 1))
			}
			if got < least || got > most {
				t.Errorf("got %d datagrams, want %d to %d", got, least, most)
			}
		}
		want(1000, 1000)
		heal := h.CutOutgoing()
		want(0, 0)
		heal()
		h.CutIncoming()
		want(1000, 1000)
		h.SetLoss(0.2)
		want(750, 850)
		n.Partition(h)
		want(0, 0)
		to.Close()
		if _, _, err := to.ReadFrom(nil); !errors.Is(err, net.ErrClosed) {
			t.Errorf("got %v, want net.ErrClosed", err)
		}
	})
}

// On a real clock, a time can come between the check for it and the wait.
func TestDeadlineIsNotMissedOutsideABubble(t *testing.T) {
	socket := must(New(0).Outside().ListenUDP(netip.AddrPort{}))
	defer time.AfterFunc(testwait.HangGuard, func() { socket.Close() }).Stop()
	for d := time.Duration(0); d < 5*time.Microsecond; d += 10 * time.Nanosecond {
		_ = socket.SetReadDeadline(time.Now().Add(d))
		if _, _, err := socket.ReadFrom(nil); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("a deadline in %v: got %v, want os.ErrDeadlineExceeded", d, err)
		}
	}
}
