//go:build e2e && linux

package gateway_test

import (
	"crypto/tls"
	"net"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// TestE2ECertificate: a node gets a certificate from an authority, on the port that it is
// for, and renews it while it runs. Before that the authority could not be reached: the
// log says what to do, and SIGHUP tries again.
func TestE2ECertificate(t *testing.T) {
	t.Parallel()
	pebble := gatewaytest.NewPebble(t)
	cfg := loopbackConfig(t)
	cfg.ACMEDomains, cfg.ACMEDirectory, cfg.ACMECA, cfg.ACMEEmail = []string{"localhost"}, pebble.Directory, pebble.CA, "operator@example.org"
	n, log, hangup, _ := startReloadable(t, cfg)
	_, port, err := net.SplitHostPort(n.LocalURL()[len("https://"):])
	if err != nil {
		t.Fatal(err)
	}
	if want := "https://localhost:" + port; n.URL() != want {
		t.Errorf("the URL is %s, want %s", n.URL(), want)
	}
	shown := func() (serial string, err error) {
		d := tls.Dialer{Config: &tls.Config{RootCAs: pebble.Roots, MinVersion: tls.VersionTLS12}}
		conn, err := d.DialContext(t.Context(), "tcp", "localhost:"+port)
		if err != nil {
			return "", err
		}
		defer func() { _ = conn.Close() }() // the handshake was all that counts
		return conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.String(), nil
	}
	eventually(t, "a line that says what to do", func() bool { return log.count("remedy=\"the node must reach "+pebble.Directory) == 1 })
	if _, err := shown(); err == nil {
		t.Fatal("a certificate from nowhere")
	}

	number, err := strconv.Atoi(port)
	if err != nil {
		t.Fatal(err)
	}
	pebble.Start(gatewaytest.PebbleOptions{TLSPort: number, Life: 9 * time.Second})
	asked := time.Now()
	hangup <- syscall.SIGHUP
	first := ""
	eventually(t, "a certificate", func() bool {
		first, err = shown()
		return err == nil
	})
	t.Logf("certificate after %.1f s", time.Since(asked).Seconds())
	failed := 0
	eventually(t, "another certificate", func() bool {
		serial, err := shown()
		if err != nil {
			failed++
		}
		return err == nil && serial != first
	})
	t.Logf("renewed %.1f s later; %d handshakes failed meanwhile", time.Since(asked).Seconds(), failed)
}
