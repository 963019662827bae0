package mux

import (
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// datagramFunc is an Owner that calls a function for each datagram.
type datagramFunc struct {
	Owner
	handle func()
}

func (f datagramFunc) HandleDatagram([]byte, netip.AddrPort) { f.handle() }

// The read loop becomes busy while it works, and stops being so when the socket is empty.
func TestReadPeriod(t *testing.T) {
	m, err := Listen(nil, netip.MustParseAddrPort("127.0.0.1:0"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	period := &m.reading
	later := func() time.Time { return time.Now().Add(2 * busyAfter) }
	busy := make(chan bool, 3)
	to := net.UDPAddrFromAddrPort(m.Addr())
	client, err := net.DialUDP("udp4", nil, to)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	m.Bind(client.LocalAddr().(*net.UDPAddr).AddrPort(), &datagramFunc{handle: func() { busy <- period.isBusy(later()) }})
	go m.Run()
	defer m.Close()
	for _, burst := range []int{1, 3} {
		for range burst {
			if _, err := client.Write([]byte{0x80}); err != nil {
				t.Fatal(err)
			}
		}
		for range burst {
			if !<-busy {
				t.Error("the period was not running during a read")
			}
		}
		testwait.Eventually(t, "the period ends", func() bool { return !period.isBusy(later()) })
	}
}
