//go:build e2e

package doctor_test

import (
	"net"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/doctor"
	"github.com/sluicemedia/sluice/internal/base/advice"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

func TestBrokenRelays(t *testing.T) {
	t.Parallel()
	t.Run("another secret", func(t *testing.T) {
		t.Parallel()
		s := newTURN(t, nil)
		n := gatewaytest.Start(t, s.configure(t, "another"))
		s.expectRelays(t, visit(t, doctor.Target{URL: n.URL(), Insecure: true}), doctor.Fault, "refuses the credentials", "the same secret")
	})
	t.Run("peer not permitted", func(t *testing.T) {
		t.Parallel()
		s := newTURN(t, func(net.Addr, net.IP) bool { return false })
		n := gatewaytest.Start(t, s.configure(t, s.secret))
		s.expectRelays(t, visit(t, doctor.Target{URL: n.URL(), Insecure: true}), doctor.Fault, "nothing comes back through it from "+n.MediaAddr().String(), "allowed-peer-ip")
	})
	t.Run("server down", func(t *testing.T) {
		t.Parallel()
		s := &turnServer{udp: testenv.FreeAddress(t), tcp: testenv.FreeAddress(t), tls: testenv.FreeAddress(t)}
		n := gatewaytest.Start(t, s.configure(t, "any"))
		r := visit(t, doctor.Target{URL: n.URL(), Patience: time.Second})
		s.expectRelays(t, r, doctor.Fault, "no response", "firewall")
		for _, relay := range []struct{ network, address string }{{"udp", s.udp}, {"tcp", s.tcp}, {"tcp", s.tls}} {
			_, port, _ := net.SplitHostPort(relay.address)
			expect(t, r, "turn", doctor.Fault, relay.address, advice.Local.OpenPort(relay.network, port))
		}
	})
}
