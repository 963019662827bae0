package objectstore

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/sluicemedia/sluice/internal/base/bounded"
)

// transport returns a transport whose connections fail when they are idle for c.Quiet.
// Requests have no overall timeout, because the time for a part depends on the network.
func (c *Config) transport() (*http.Transport, error) {
	dialer := &net.Dialer{Timeout: 30 * time.Second}
	tr := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		TLSHandshakeTimeout: 30 * time.Second,
		IdleConnTimeout:     time.Minute,
		DisableCompression:  true, // lengths must match those of the objects
		TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS12},
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := dialer.DialContext(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return &idleTimeoutConn{conn, c.Quiet}, nil
		},
	}
	if c.CA == "" {
		return tr, nil
	}
	pem, err := bounded.ReadPEM(c.CA)
	if err != nil {
		return nil, fmt.Errorf("read the CA file of the store: %w", err)
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool() // a system without certificates
	}
	if !pool.AppendCertsFromPEM(pem) {
		return nil, errors.New("the CA file of the store has no PEM certificate")
	}
	tr.TLSClientConfig.RootCAs = pool
	return tr, nil
}

// idleTimeoutConn is a connection that fails when it is idle for too long. A write also
// extends the read deadline, because no response is due while the request is being
// sent.
type idleTimeoutConn struct {
	net.Conn
	timeout time.Duration
}

func (w *idleTimeoutConn) Read(b []byte) (int, error) {
	if err := w.SetReadDeadline(time.Now().Add(w.timeout)); err != nil {
		return 0, err
	}
	return w.Conn.Read(b)
}

func (w *idleTimeoutConn) Write(b []byte) (int, error) {
	if err := w.SetDeadline(time.Now().Add(w.timeout)); err != nil {
		return 0, err
	}
	return w.Conn.Write(b)
}
