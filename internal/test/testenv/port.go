package testenv

import (
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"testing"
)

// These ports are below those that systems assign for port 0 and to outgoing connections. A
// listener on the port that is portCount higher reserves one, also against other processes.
const firstPort, portCount = 20000, 5000

var portsTried atomic.Int32

// FreePorts returns loopback ports that are free for both TCP and UDP. No other call returns
// them until the test ends.
func FreePorts(t testing.TB, count int) (ports []int) {
	t.Helper()
	for tries := 0; len(ports) < count; tries++ {
		if tries == portCount {
			t.Fatalf("no free port among the %d from %d", portCount, firstPort)
		}
		port := firstPort + (os.Getpid()+int(portsTried.Add(1)))%portCount
		reservation, err := net.Listen("tcp", loopback(port+portCount))
		if err != nil {
			continue
		}
		t.Cleanup(func() { reservation.Close() })
		if isFree(port) {
			ports = append(ports, port)
		}
	}
	return ports
}

// FreeAddress returns a loopback address with a port from [FreePorts].
func FreeAddress(t testing.TB) string {
	t.Helper()
	return loopback(FreePorts(t, 1)[0])
}

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

func isFree(port int) bool {
	tcp, err := net.Listen("tcp", loopback(port))
	if err != nil {
		return false
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", loopback(port))
	return err == nil && udp.Close() == nil
}
