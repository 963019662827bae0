package gateway

import (
	"context"
	"errors"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/api/listener"
	"github.com/sluicemedia/sluice/gateway/internal/node/scavenger"
	"github.com/sluicemedia/sluice/gateway/internal/room/drain"
)

// httpStopTimeout limits the wait for running requests, so that a single node stops within 2 s.
const httpStopTimeout = time.Second

// exportStopTimeout is how long a stopping node keeps exporting analytics events. A single
// node has what httpStopTimeout leaves. A node in a cluster may never start again.
func (c *Config) exportStopTimeout() time.Duration {
	if c.isClustered() {
		return 10 * time.Second
	}
	return 750 * time.Millisecond
}

func (c *Config) drainSettings() drain.Settings {
	return drain.Settings{Deadline: c.DrainDeadline, WaitForEncoders: c.DrainEncoders == "wait"}
}

// Run serves until ctx is done or a listener fails. It then drains the node, if there are
// other nodes, and stops everything that New and Run have started.
func (g *Gateway) Run(ctx context.Context) (err error) {
	if !g.node.Clustered() {
		g.resume() // first, because the media socket may hold the publishers' packets
	}
	g.media.Sessions.Start()
	failed := g.http.Serve(&g.workers, listener.Handlers{
		Public: g.api.Handler(), Admin: g.adminHandler(), HTTPSRequired: g.api.ProblemHandler("https-required"), BaseURL: g.url,
	})
	stopCtx := context.WithoutCancel(ctx) // the drain and the shutdown happen after ctx is done
	g.startWorkers(stopCtx)
	g.node.ReportLoad(g.load)
	g.node.SetAccepting(true)
	g.logStart()
	err = g.wait(ctx, failed)

	// A supervisor kills the node at the drain deadline, so the drain leaves time to stop.
	g.drainer.Stop(stopCtx, err == nil, g.cfg.ShutdownDelay, max(0, g.drainer.Settings().Deadline-httpStopTimeout))
	if g.expectsToResume() {
		g.journal.Suspend()
	}
	g.log.Info("node stopping", "sessions", len(g.media.Sessions.List()))
	err = errors.Join(err, g.shutdown(stopCtx))
	g.log.Info("node stopped", "node", g.node.ID)
	return err
}

// Ready returns a channel that is closed when /readyz first succeeds: Run is serving, and
// the registry has caught up with the cluster.
func (g *Gateway) Ready() <-chan struct{} { return g.ready }

// wait returns when ctx is done or a listener has failed. Meanwhile it closes g.ready.
func (g *Gateway) wait(ctx context.Context, failed <-chan error) error {
	for caughtUp := g.node.Registry.Ready(); ; caughtUp = nil {
		select {
		case <-caughtUp:
			close(g.ready)
		case err := <-failed:
			return err
		case <-ctx.Done():
			return nil
		}
	}
}

func (g *Gateway) startWorkers(ctx context.Context) {
	ctx, g.stopWorkers = context.WithCancel(ctx)
	workers := []func(context.Context){
		g.memory.Run, g.certs.Run, g.admission.Run, g.uplink.Run, g.roomLog.Hub.Run, g.access.Run, g.rooms.Run, g.record.Run,
		g.owner.Run, g.edges.Serve, g.mutes.Run, g.turn.Run, g.drainer.Run, g.followAddresses, g.runJournal,
		func(context.Context) { g.media.ServeTCP() },
	}
	if g.node.Clustered() {
		workers = append(workers, func(ctx context.Context) { g.node.WarnOfSharedAddress(ctx, g.media.Sessions.Candidates, g.log) })
	} else if g.cfg.Env.IsSupervised() {
		workers = append(workers, func(ctx context.Context) { g.journal.KeepPackets(ctx, g.recordedRooms) })
	}
	if !g.cfg.Env.IsSimulated() { // these concern the real machine
		workers = append(workers,
			func(ctx context.Context) { scavenger.Run(ctx, g.cfg.processMemoryLimit(), g.log) },
			func(ctx context.Context) { logHostWarnings(ctx, &g.cfg, g.log) })
	}
	workers = append(workers, g.features.workers()...)
	if g.reloader != nil {
		workers = append(workers, g.reloader.run)
	}
	for _, run := range workers {
		g.workers.Go(func() { run(ctx) })
	}
}

// Close releases a node that was created but never run.
func (g *Gateway) Close() error {
	return g.shutdown(context.Background()) //nolint:forbidigo // the released signature has none; nothing here waits
}

// shutdown closes the components that exist, in the only safe order.
func (g *Gateway) shutdown(ctx context.Context) (err error) {
	ran := g.stopWorkers != nil
	noError := func(f func()) func() error { return func() error { f(); return nil } }
	for _, step := range []struct {
		exists bool
		close  func() error
	}{
		// Sessions before HTTP: a client gets close_notify at once, and an encoder that
		// responds with DELETE still reaches the server.
		{g.media != nil, g.media.Close},
		// TURN and relayed rooms after the sessions that they carry.
		{g.turn != nil, g.turn.Close},
		{g.edges != nil, g.edges.Close},
		// Features and recordings before the rooms that they subscribe to.
		{true, noError(g.features.close)},
		{g.record != nil, noError(func() { g.record.Archive.Close() })},
		{g.sfu != nil, noError(g.sfu.Close)},
		// The logs after all sources of events, so that subscribers receive the last ones.
		{g.roomLog != nil, noError(g.roomLog.Close)},
		{g.http != nil, func() error { return g.shutdownHTTP(ctx) }},
		{g.journal != nil, noError(g.journal.Close)},
		{true, noError(func() { g.features.flush(ctx) })},
		{ran, noError(func() { g.outbox.HandOver(ctx) })},
		{g.outbox != nil, g.outbox.Close},
		{ran, noError(func() { g.stopWorkers(); g.workers.Wait() })},
		{g.dvr != nil, noError(g.dvr.Close)},
		// The registry last, because everything else may write to it.
		{g.node != nil, g.node.Close},
		{g.secrets != nil, g.secrets.close},
	} {
		if step.exists {
			err = errors.Join(err, step.close())
		}
	}
	return err
}

// shutdownHTTP closes the admin listener last, so that probes and scrapes see the whole stop.
func (g *Gateway) shutdownHTTP(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, httpStopTimeout)
	defer cancel()
	err := g.http.ShutdownPublic(ctx)
	if g.roomLog != nil {
		g.roomLog.Hub.Wait() // the server does not track WebSockets
	}
	return errors.Join(err, g.http.ShutdownAdmin(ctx))
}
