//go:build e2e && linux

package network_test

import (
	"crypto/tls"
	"net"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestE2ECertificate checks that a node obtains an ACME certificate on its own port and
// renews it while running. At first the CA is unreachable: the log must give advice,
// and SIGHUP must retry.
func TestE2ECertificate(t *testing.T) {
	t.Parallel()
	pebble := gatewaytest.NewPebble(t)
	cfg := fixture.LoopbackConfig(t)
	cfg.ACMEDomains, cfg.ACMEDirectory, cfg.ACMECA, cfg.ACMEEmail = []string{"localhost"}, pebble.Directory, pebble.CA, "operator@example.org"
	n, log, hangup, _ := fixture.StartReloadable(t, cfg)
	_, port, err := net.SplitHostPort(n.LocalURL()[len("https://"):])
	if err != nil {
		t.Fatal(err)
	}
	if want := "https://localhost:" + port; n.URL() != want {
		t.Errorf("the URL is %s, want %s", n.URL(), want)
	}
	servedSerial := func() (serial string, err error) {
		d := tls.Dialer{Config: &tls.Config{RootCAs: pebble.Roots, MinVersion: tls.VersionTLS12}}
		conn, err := d.DialContext(t.Context(), "tcp", "localhost:"+port)
		if err != nil {
			return "", err
		}
		defer func() { _ = conn.Close() }() // only the handshake matters
		return conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.String(), nil
	}
	testwait.Eventually(t, "the log gives advice", func() bool { return log.Count("remedy=\"the node must reach "+pebble.Directory) == 1 })
	if _, err := servedSerial(); err == nil {
		t.Fatal("got a certificate before the CA was running")
	}

	number, err := strconv.Atoi(port)
	if err != nil {
		t.Fatal(err)
	}
	pebble.Start(gatewaytest.PebbleOptions{TLSPort: number, Life: 9 * time.Second})
	requested := time.Now()
	hangup <- syscall.SIGHUP
	first := ""
	testwait.Eventually(t, "a certificate", func() bool {
		first, err = servedSerial()
		return err == nil
	})
	t.Logf("certificate after %.1f s", time.Since(requested).Seconds())
	failed := 0
	testwait.Eventually(t, "another certificate", func() bool {
		serial, err := servedSerial()
		if err != nil {
			failed++
		}
		return err == nil && serial != first
	})
	t.Logf("renewed %.1f s later; %d handshakes failed meanwhile", time.Since(requested).Seconds(), failed)
}
