package media_test

import (
	"bufio"
	"crypto/tls"
	"net"
	"testing"

	"github.com/pion/turn/v4"
	"github.com/pion/webrtc/v4"
)

func lineByLine(r interface{ Read([]byte) (int, error) }) func() (string, error) {
	b := bufio.NewReader(r)
	return func() (string, error) { return b.ReadString('\n') }
}

// testTURNS obtains a TURN allocation over TLS, with and without ALPN.
func testTURNS(t *testing.T, address string, server webrtc.ICEServer, tlsConfig *tls.Config) {
	t.Helper()
	for _, alpn := range [][]string{nil, {"stun.turn"}} {
		own := tlsConfig.Clone()
		own.NextProtos = alpn
		conn, err := (&tls.Dialer{Config: own}).DialContext(t.Context(), "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		credential, ok := server.Credential.(string)
		if !ok {
			t.Fatalf("the credential is %v", server.Credential)
		}
		client, err := turn.NewClient(&turn.ClientConfig{
			TURNServerAddr: address, Username: server.Username, Password: credential, Conn: turn.NewSTUNConn(conn),
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := client.Listen(); err != nil {
			t.Fatal(err)
		}
		relayed, err := client.Allocate()
		if err != nil {
			t.Errorf("ALPN %q: %v", alpn, err)
		} else if host, _, _ := net.SplitHostPort(relayed.LocalAddr().String()); host == "" {
			t.Errorf("the relayed address is %s", relayed.LocalAddr())
		} else if err := relayed.Close(); err != nil {
			t.Error(err)
		}
		client.Close()
		_ = conn.Close() // the client may have closed it
	}
}
