//go:build !linux

package egress

import "net/netip"

// Other systems have no Linux-compatible sendmmsg or UDP_SEGMENT, so each datagram is
// written separately.
type (
	kernelSocket struct{}
	rawAddress   struct{}
	systemCalls  struct{}
)

func newKernelSocket(PacketWriter) *kernelSocket { return nil }

func (*socket) ipv6() bool                   { return false }
func (*rawAddress) Set(netip.AddrPort, bool) {}
func (*systemCalls) init(*batch)             {}

// Without a kernelSocket these are not reached.

func (*kernelSocket) unsent() int                  { return 0 }
func (*batch) sendMessages(messages []message) int { return len(messages) }
