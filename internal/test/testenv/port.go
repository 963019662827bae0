package testenv

import (
	"net"
	"strconv"
	"testing"
)

// FreePorts returns distinct loopback ports that are free for both TCP and UDP. They are
// not reserved, so a test should listen on port 0 instead where it can.
func FreePorts(t testing.TB, count int) (ports []int) {
	t.Helper()
	for len(ports) < count {
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer tcp.Close()
		if udp, err := net.ListenPacket("udp", tcp.Addr().String()); err == nil {
			udp.Close()
			ports = append(ports, tcp.Addr().(*net.TCPAddr).Port)
		}
	}
	return ports
}

// FreeAddress returns a loopback address with a port from [FreePorts].
func FreeAddress(t testing.TB) string {
	t.Helper()
	return "127.0.0.1:" + strconv.Itoa(FreePorts(t, 1)[0])
}
