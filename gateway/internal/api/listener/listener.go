// Package listener runs a node's HTTP, HTTPS, admin and ICE-TCP listeners, and provides
// their TLS certificates. Services with the same address share one TCP port; see package
// ports.
package listener

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/inflight"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/ports"
	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/base/pending"
)

// Config configures the HTTP listeners. Addresses are HOST:PORT.
type Config struct {
	Address         string
	RedirectAddress string // plain HTTP that redirects to HTTPS; "" for none
	AdminAddress    string // "" for none

	TLS          bool // Address serves HTTPS
	Certificates *Certificates
	HTTPSOnly    bool          // refuse requests that did not use TLS, here or at a proxy
	HSTS         time.Duration // 0 for no header

	Proxies       httpx.Proxies
	ProxyProtocol bool          // Proxies begin their connections with a PROXY protocol header
	IdleTimeout   time.Duration // 0 for the default

	InFlight *inflight.Budget // counts the public connections
	Pending  *pending.Set     // counts them before that, and those of all other users of Ports

	Log *slog.Logger
	Env *env.Env
}

// HTTP is a node's HTTP listeners and servers.
type HTTP struct {
	// Ports opens further listeners, which may share a port with these.
	Ports *ports.Ports

	cfg       Config
	public    net.Listener   // HTTPS if cfg.TLS
	plaintext []net.Listener // plain HTTP beside HTTPS
	admin     net.Listener   // nil if disabled

	publicServer, plaintextServer, adminServer *http.Server // nil before Serve
}

// Listen opens the listeners. The caller closes them with ShutdownPublic and ShutdownAdmin.
func Listen(cfg Config) (*HTTP, error) {
	shared := ports.Config{Pending: cfg.Pending, Log: cfg.Log, Env: cfg.Env}
	if cfg.ProxyProtocol {
		shared.Proxies = cfg.Proxies
	}
	if cfg.TLS {
		shared.TLS = cfg.Certificates.tlsConfig()
	}
	h := &HTTP{cfg: cfg, Ports: ports.New(shared)}
	if err := h.listen(); err != nil {
		return nil, errors.Join(err, closeAll(append(h.plaintext, h.public)...))
	}
	return h, nil
}

func (h *HTTP) listen() (err error) {
	protocol := ports.HTTP
	if h.cfg.TLS {
		protocol = ports.HTTPS
	}
	h.public, err = h.Ports.Listen(protocol, h.cfg.Address)
	if err != nil {
		return fmt.Errorf("http: %w", err)
	}
	if h.cfg.TLS {
		if err := h.listenPlaintext(h.Addr().String()); err != nil {
			return fmt.Errorf("http: %w", err)
		}
	}
	if h.cfg.RedirectAddress != "" {
		if err := h.listenPlaintext(h.cfg.RedirectAddress); err != nil {
			return fmt.Errorf("http-redirect: %w", err)
		}
	}
	if h.cfg.AdminAddress != "" {
		h.admin, err = h.cfg.Env.ListenTCP(h.cfg.AdminAddress)
		if err != nil {
			return fmt.Errorf("admin: %w (another node on this machine? --admin takes another port, or off)", err)
		}
	}
	return nil
}

func (h *HTTP) listenPlaintext(address string) error {
	l, err := h.Ports.Listen(ports.HTTP, address)
	if err == nil {
		h.plaintext = append(h.plaintext, l)
	}
	return err
}

// Addr returns the address of the public listener.
func (h *HTTP) Addr() net.Addr { return h.public.Addr() }

// AdminAddr returns the HOST:PORT of the admin listener, or "" if there is none.
func (h *HTTP) AdminAddr() string {
	if h.admin == nil {
		return ""
	}
	return h.admin.Addr().String()
}

// Handlers are what the listeners serve.
type Handlers struct {
	Public http.Handler
	Admin  http.Handler
	// HTTPSRequired refuses a request that should have used TLS.
	HTTPSRequired http.Handler
	// BaseURL is the node's public URL. Redirects to HTTPS use its port.
	BaseURL string
}

// Serve starts the servers in goroutines of wg. The returned channel receives the error
// of a server that fails.
func (h *HTTP) Serve(wg *sync.WaitGroup, handlers Handlers) <-chan error {
	failed := make(chan error, len(h.plaintext)+2)
	serve := func(srv *http.Server, l net.Listener) {
		wg.Go(func() {
			if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
				failed <- err
			}
		})
	}
	plaintext := h.cfg.plaintextHandler(handlers)
	h.publicServer = h.cfg.newPublicServer(h.cfg.enforceHTTPS(h.cfg.Proxies.Handler(handlers.Public, h.cfg.Log), plaintext))
	h.plaintextServer = h.cfg.newPublicServer(plaintext)
	h.adminServer = h.cfg.newAdminServer(handlers.Admin)
	serve(h.publicServer, h.public)
	for _, l := range h.plaintext {
		serve(h.plaintextServer, l)
	}
	if h.admin != nil {
		serve(h.adminServer, h.admin)
	}
	return failed
}

// newPublicServer returns a server whose timeouts end slow and endless requests.
func (c *Config) newPublicServer(h http.Handler) *http.Server {
	const writeTimeout = 15 * time.Second
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true) // for proxies
	return &http.Server{
		Handler:           httpx.RespondInTime(h, writeTimeout),
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       c.idleTimeout(),
		MaxHeaderBytes:    16 << 10,
		Protocols:         protocols,
		ErrorLog:          slog.NewLogLogger(c.Log.Handler(), slog.LevelDebug),
		ConnState: func(conn net.Conn, state http.ConnState) {
			ports.ConnState(conn, state)
			c.InFlight.ConnState(conn, state)
		},
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			return connContext(c.InFlight.ConnContext(ctx, conn), conn)
		},
		// By default a connection may keep a frame and request bodies of 1 MiB each, and its
		// streams outlast their timeouts if the client stops reading.
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: 100, MaxReadFrameSize: 16 << 10, MaxReceiveBufferPerStream: inflight.MaxBuffered,
			WriteByteTimeout: httpx.StreamTimeout,
		},
	}
}

// idleTimeout returns the timeout for idle connections. Behind a proxy the default
// exceeds that of common load balancers (up to 600 s), which would otherwise send
// requests on connections that the node is closing.
func (c *Config) idleTimeout() time.Duration {
	switch {
	case c.IdleTimeout > 0:
		return c.IdleTimeout
	case len(c.Proxies) > 0:
		return 620 * time.Second
	default:
		return 60 * time.Second
	}
}

// newAdminServer returns a server without a write timeout, which would cut off CPU profiles.
func (c *Config) newAdminServer(h http.Handler) *http.Server {
	srv := &http.Server{
		Handler:           h,
		ReadHeaderTimeout: 5 * time.Second,
		ErrorLog:          slog.NewLogLogger(c.Log.Handler(), slog.LevelDebug),
	}
	// Probes must work when the public ports are full, so this listener is outside
	// their connection limit. It keeps no idle connections instead.
	srv.SetKeepAlivesEnabled(false)
	return srv
}

// ShutdownPublic closes the public listeners. Running requests are cut off when ctx is done.
func (h *HTTP) ShutdownPublic(ctx context.Context) error {
	return errors.Join(shutdown(ctx, h.publicServer, h.public), shutdown(ctx, h.plaintextServer, h.plaintext...))
}

// ShutdownAdmin is ShutdownPublic for the admin listener.
func (h *HTTP) ShutdownAdmin(ctx context.Context) error { return shutdown(ctx, h.adminServer, h.admin) }

// shutdown stops a server or, if it was never started, closes its listeners.
func shutdown(ctx context.Context, srv *http.Server, listeners ...net.Listener) error {
	if srv == nil {
		return closeAll(listeners...)
	}
	err := srv.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return srv.Close()
	}
	return err
}

func closeAll(listeners ...net.Listener) (err error) {
	for _, l := range listeners {
		if l != nil {
			err = errors.Join(err, l.Close())
		}
	}
	return err
}

// Collect is a metrics.Source.
func (h *HTTP) Collect(out metrics.Sink) {
	s := h.Ports.Stats()
	metrics.CounterBy(out, "sluice_connections_total", "Accepted TCP connections, by protocol.", "protocol", s.Taken)
	metrics.CounterBy(out, "sluice_connections_refused_total",
		"Connections closed before their clients were admitted: unknown for an unknown protocol or a timeout, crowded for a connection limit.",
		"cause", map[string]uint64{"unknown": s.Unknown, "crowded": s.Crowded})
}
