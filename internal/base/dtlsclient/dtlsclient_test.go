package dtlsclient_test

import (
	"bytes"
	"context"
	"net"
	"sync"
	"testing"

	"github.com/pion/dtls/v3"
	"github.com/pion/dtls/v3/pkg/crypto/selfsign"
	dtlsnet "github.com/pion/dtls/v3/pkg/net"
	"github.com/pion/transport/v5/dpipe"

	"github.com/sluicemedia/sluice/internal/base/dtlsclient"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestRolesDeriveMatchingKeys(t *testing.T) {
	certificate, err := selfsign.GenerateSelfSigned()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), testwait.HangGuard)
	defer cancel()
	a, b := dpipe.Pipe()
	var keys [2]dtlsclient.SRTP
	var handshakes sync.WaitGroup
	for i, end := range []net.Conn{a, b} {
		conn, err := dtlsclient.NewConn(dtlsnet.PacketConnFromConn(end), end.RemoteAddr(), i == 0,
			dtls.WithCertificates(certificate), dtls.WithSRTPProtectionProfiles(dtls.SRTP_AEAD_AES_128_GCM))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		handshakes.Go(func() {
			var err error
			keys[i], err = dtlsclient.Handshake(ctx, conn, i == 0)
			if err != nil {
				t.Error(err)
			}
		})
	}
	handshakes.Wait()
	if t.Failed() {
		return
	}
	plain := []byte("\x80\x60\x00\x01\x00\x00\x00\x00\x00\x00\x00\x07payload")
	for i := range keys {
		encrypted, err := keys[i].Out.EncryptRTP(nil, plain, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := keys[1-i].In.DecryptRTP(nil, encrypted, nil); err != nil || !bytes.Equal(got, plain) {
			t.Errorf("from side %d: got %q, %v, want %q", i, got, err, plain)
		}
	}
}

func TestFingerprint(t *testing.T) {
	const want = "BA:78:16:BF:8F:01:CF:EA:41:41:40:DE:5D:AE:22:23:B0:03:61:A3:96:17:7A:9C:B4:10:FF:61:F2:00:15:AD"
	if got := dtlsclient.Fingerprint([]byte("abc")); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for hash, want := range map[string]int{"sha-256": 32, "sha-384": 48, "sha-512": 64, "sha-1": 0} {
		if got := len(dtlsclient.Digest(hash, nil)); got != want {
			t.Errorf("%s: got %d bytes, want %d", hash, got, want)
		}
	}
}
