package doctor_test

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pion/turn/v5"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/doctor"
)

// turnServer is a pion TURN server, independent of the node's own.
type turnServer struct {
	udp, tcp, tls string // HOST:PORT
	secret        string
}

// newTURN starts a turnServer. A nil permit allows all peers.
func newTURN(t *testing.T, permit turn.PermissionHandler) *turnServer {
	t.Helper()
	s := &turnServer{secret: "between-us"}
	cert, key := newAuthority(t).issue(t, "turn", func(*x509.Certificate) {})
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	secure, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12})
	if err != nil {
		t.Fatal(err)
	}
	s.udp, s.tcp, s.tls = udp.LocalAddr().String(), tcp.Addr().String(), secure.Addr().String()
	relays := &turn.RelayAddressGeneratorStatic{RelayAddress: net.IPv4(127, 0, 0, 1), Address: "127.0.0.1"}
	server, err := turn.NewServer(turn.ServerConfig{
		Realm: "test", AuthHandler: turn.LongTermTURNRESTAuthHandler(s.secret, nil), PacketConnConfigs: []turn.PacketConnConfig{{PacketConn: udp, RelayAddressGenerator: relays, PermissionHandler: permit}},
		ListenerConfigs: []turn.ListenerConfig{
			{Listener: tcp, RelayAddressGenerator: relays, PermissionHandler: permit}, {Listener: secure, RelayAddressGenerator: relays, PermissionHandler: permit},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := server.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// configure returns an option that makes a node announce the server.
func (s *turnServer) configure(t *testing.T, secret string) func(*gateway.Config) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "servers")
	save(t, path, "stun:"+s.udp+"\nturn:"+s.udp+" secret="+secret+"\nturn:"+s.tcp+"?transport=tcp secret="+secret+"\nturns:"+s.tls+"?transport=tcp secret="+secret+"\n")
	return func(c *gateway.Config) { c.ICEServersFile, c.TURN = path, "off" }
}

// expectRelays asserts the verdict for each transport of the server.
func (s *turnServer) expectRelays(t *testing.T, r *doctor.Report, verdict doctor.Verdict, seen, remedy string) {
	t.Helper()
	for _, uri := range []string{"turn:" + s.udp, "turn:" + s.tcp, "turns:" + s.tls} {
		expect(t, r, "turn", verdict, uri, remedy)
		expect(t, r, "turn", verdict, seen, remedy)
	}
}

// The empty label makes the lookup fail without a query to a name server.
func TestRelayWithoutAddress(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "ice.txt")
	if err := os.WriteFile(file, []byte("turn:relay..invalid:3478 name word\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := gatewaytest.Start(t, func(c *gateway.Config) { c.ICEServersFile = file })
	expect(t, visit(t, doctor.Target{URL: n.URL()}), "turn", doctor.Fault, "relay..invalid has no address", "DNS record")
}

func TestRelays(t *testing.T) {
	t.Parallel()
	s := newTURN(t, nil)
	n := gatewaytest.Start(t, s.configure(t, s.secret))
	r := visit(t, doctor.Target{URL: n.URL(), Insecure: true})
	s.expectRelays(t, r, doctor.OK, "relays to the server's media address and back", "")
	expect(t, r, "turn", doctor.OK, "stun:"+s.udp+": sees this machine as 127.0.0.1", "")
	expectOnly(t, r)
	r = visit(t, doctor.Target{URL: n.URL()})
	expect(t, r, "turn", doctor.Fault, "turns:"+s.tls+"?transport=tcp: its certificate is invalid", "certificate for 127.0.0.1")
	if got := len(resultsOf(r, "turn")); got != 4 {
		t.Errorf("got %d results, want one for each server", got)
	}
}

// TestConfiguredRelays checks that Examine tests the configured servers.
func TestConfiguredRelays(t *testing.T) {
	t.Parallel()
	s := newTURN(t, nil)
	n := healthy(t)
	username, credential, err := turn.GenerateLongTermTURNRESTCredentials(s.secret, "doctor", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	n.Servers = []doctor.Server{{"turn:" + s.udp, username, credential}, {"turn:" + s.tcp + "?transport=tcp", username, "wrong"}, {URI: "nonsense"}, {URI: "turns:127.0.0.1:1?transport=udp"}}
	r := doctor.Examine(t.Context(), n)
	expect(t, r, "turn", doctor.OK, "turn:"+s.udp+": allocates a relay address", "")
	expect(t, r, "turn", doctor.Fault, "turn:"+s.tcp+"?transport=tcp: it refuses the credentials", "the same secret")
	expect(t, r, "turn", doctor.Fault, "cannot parse", "turn:HOST:PORT")
	expect(t, r, "turn", doctor.Unjudged, "TURN over DTLS", "turns:HOST:443")
}
