package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"runtime"
	"sync"
	"time"

	"github.com/pion/dtls/v3"
)

// generator holds the state of a run.
type generator struct {
	config     *Config
	observer   *observer
	fleet      *fleet
	joiner     *joiner
	publishers *publishers // nil if another client publishes
	idle       usage       // usage of the server without publishers
	before     usage       // usage of the server without viewers
	joined     int         // joins attempted so far; selects the sampled viewers
	mu         sync.Mutex  // guards joined
}

// Run generates the load and measures the server. If ctx is done early, the report
// holds the completed steps. Run deletes every session that it created.
func Run(ctx context.Context, c Config) (report *Report, err error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	g, err := newGenerator(ctx, &c)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { g.fleet.keepAlive(ctx) })
	defer func() {
		stop()
		running.Wait()
		if failed := g.close(ctx); failed != nil {
			c.progress("failed to delete some sessions: %v", failed)
		}
	}()
	if err := g.publish(ctx); err != nil {
		return nil, err
	}
	report = g.newReport()
	if c.FindLimit {
		report.Limit, err = findLimit(ctx, g, c.steps(), c.MaxLatency, func(s Step) { report.Steps = append(report.Steps, s) })
	} else {
		err = g.steps(ctx, report)
	}
	if ctx.Err() != nil {
		report.Interrupted = true
		return report, nil
	}
	return report, err
}

func newGenerator(ctx context.Context, c *Config) (*generator, error) {
	bind, err := c.bindAddress(ctx)
	if err != nil {
		return nil, err
	}
	identity, err := newIdentity()
	if err != nil {
		return nil, err
	}
	f := &fleet{latency: new(latencies)}
	open := newNetwork
	if c.network != nil {
		open = c.network
	}
	n, err := open(f)
	if err != nil {
		return nil, err
	}
	var profiles []dtls.SRTPProtectionProfile
	for _, name := range c.SRTP {
		p, _ := srtpProfile(name) // checked by Validate
		profiles = append(profiles, p)
	}
	return &generator{config: c, observer: c.observer(), fleet: f, joiner: &joiner{
		client: newClient(c), browser: c.Browser, loss: c.Loss, bind: bind, identity: identity, profiles: profiles,
		network: n, fleet: f, timeout: c.JoinTimeout, handshakeSlots: make(chan struct{}, maxHandshakes),
	}}, nil
}

// bindAddress returns the local address of the viewers and the publisher: Bind if set,
// or else the source address of the route to the server.
func (c *Config) bindAddress(ctx context.Context) (netip.Addr, error) {
	if c.Bind != "" {
		return netip.ParseAddr(c.Bind)
	}
	endpoint := c.WHEP
	if endpoint == "" {
		endpoint = c.WHIP
	}
	u, err := url.Parse(c.endpoint(endpoint, 0))
	if err != nil {
		return netip.Addr{}, fmt.Errorf("bench: %w", err)
	}
	// Connecting a UDP socket sends nothing; the port does not matter.
	conn, err := new(net.Dialer).DialContext(ctx, "udp", net.JoinHostPort(u.Hostname(), "9"))
	if err != nil {
		return netip.Addr{}, fmt.Errorf("bench: find route to the server: %w", err)
	}
	at, err := netip.ParseAddrPort(conn.LocalAddr().String())
	if err := errors.Join(err, conn.Close()); err != nil {
		return netip.Addr{}, fmt.Errorf("bench: find route to the server: %w", err)
	}
	return at.Addr().Unmap().WithZone(""), nil
}

// publish starts the publishers, if WHIP is set, waits for the server to settle and
// records its usage without viewers.
func (g *generator) publish(ctx context.Context) (err error) {
	g.idle, err = g.observer.now()
	if err != nil {
		return err
	}
	if g.config.WHIP != "" {
		g.publishers = &publishers{}
		if err := g.publishers.start(ctx, g.config, g.joiner); err != nil {
			return err
		}
		g.config.progress("publishing")
		if err := wait(ctx, g.config.Settle); err != nil {
			return nil //nolint:nilerr // Run reports the interruption
		}
	}
	g.before, err = g.observer.now()
	return err
}

// wait sleeps for d or until ctx is done.
func wait(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *generator) newReport() *Report {
	r := &Report{
		WHIP: g.config.WHIP, WHEP: g.config.WHEP, Rooms: max(1, g.config.Rooms), Call: g.config.Call, Browser: g.config.Browser,
		SRTP: g.config.SRTP, BeforeRSS: g.before.rss, Steps: []Step{},
		Machine: Machine{OS: runtime.GOOS, Arch: runtime.GOARCH, CPUs: runtime.NumCPU(), Go: runtime.Version()},
	}
	if g.publishers != nil {
		r.Stream = &Stream{
			Bitrate: g.config.Bitrate, FrameRate: g.config.frameRate(),
			Spacing: float64(g.config.Spacing) / float64(time.Microsecond),
		}
	}
	return r
}

// steps measures each configured number of viewers in turn.
func (g *generator) steps(ctx context.Context, r *Report) error {
	for _, n := range g.config.steps() {
		s, err := g.measure(ctx, n)
		if err != nil {
			return err
		}
		r.Steps = append(r.Steps, s)
	}
	return nil
}

// close deletes every session, the publishers' last.
func (g *generator) close(ctx context.Context) error {
	err := g.leave(ctx, g.fleet.removeOldest(maxViewers))
	if g.publishers != nil {
		err = errors.Join(err, g.publishers.close(ctx))
	}
	err = errors.Join(err, g.joiner.network.close())
	g.joiner.client.http.CloseIdleConnections()
	return err
}

// leave deletes the viewers' sessions concurrently and returns the first error.
func (g *generator) leave(ctx context.Context, viewers []*viewer) error {
	errs := make([]error, len(viewers))
	concurrently(len(viewers), g.config.Parallel, func(i int) { errs[i] = g.joiner.leave(ctx, viewers[i]) })
	return cmp.Or(errs...)
}
