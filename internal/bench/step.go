package bench

import (
	"context"
	"errors"
	"sync"
	"time"
)

// sample holds the counters at the start or the end of a measurement.
type sample struct {
	fleetSnapshot
	server                         usage
	self                           time.Duration
	published, keyframes, requests uint64
}

// read returns the current counters and the latencies since the previous call.
func (g *generator) read() (m sample, latency *latencies, err error) {
	m.fleetSnapshot, latency = g.fleet.snapshot()
	if g.publishers != nil {
		for _, p := range g.publishers.all {
			m.published += p.packets.Load()
			m.keyframes += p.keyframes.Load()
			m.requests += p.requests.Load()
		}
	}
	var selfErr error
	m.server, err = g.observer.now()
	m.self, selfErr = selfCPU()
	return m, latency, errors.Join(err, selfErr)
}

// errPublisherLost aborts a run whose publisher has disconnected.
var errPublisherLost = errors.New("bench: the publisher's connection was lost")

// measure brings the number of viewers to n, waits for them to settle and measures the
// media that they receive.
func (g *generator) measure(ctx context.Context, n int) (s Step, err error) {
	s.Viewers.Asked = n
	a, err := g.resize(ctx, n, &s)
	if err != nil {
		return s, err
	}
	if err := wait(ctx, g.config.Settle); err != nil {
		return s, err
	}
	g.fillJoinTimes(a, &s)

	before, _, err := g.read()
	if err != nil {
		return s, err
	}
	if g.publishers != nil {
		g.publishers.lateness() // discard the delays during the joins
	}
	churn, err := g.hold(ctx)
	if err != nil {
		return s, err
	}
	s.addChurn(churn)
	after, latency, err := g.read()
	if err != nil {
		return s, err
	}
	g.fill(&s, before, after, latency)
	g.config.progress("%s", s.line())
	return s, nil
}

// resize adds or removes viewers until there are n. It replaces viewers whose sessions
// ended in an earlier step.
func (g *generator) resize(ctx context.Context, n int, s *Step) (*joinResults, error) {
	leaving := g.fleet.removeEnded()
	if more := len(g.fleet.list()) - n; more > 0 {
		leaving = append(leaving, g.fleet.removeOldest(more)...)
	}
	if err := g.leave(ctx, leaving); err != nil {
		g.config.progress("failed to delete a session: %v", err)
	}
	existing := g.fleet.list()
	if n == len(existing) {
		return &joinResults{}, nil
	}
	before, _, err := g.read()
	if err != nil {
		return nil, err
	}
	had := g.fleet.sum(before.perViewer)
	start := time.Now()
	a := g.grow(ctx, n-len(existing))
	took := time.Since(start)
	got := g.fleet.sum(before.perViewer).since(had)
	after, latency, err := g.read()
	if err != nil {
		return nil, err
	}
	s.Join = Join{
		Tried: n - len(existing), Seconds: rounded(took.Seconds(), 3), RetryAfter: a.withRetryAfter,
		Refusal: a.refusals.quantiles(), Failures: a.failures(),
	}
	s.Viewers.Refused, s.Viewers.Failed = a.refused, a.failed
	if len(a.viewers) > 0 {
		s.Join.PerSecond = rounded(float64(len(a.viewers))/took.Seconds(), 1)
		s.Join.OwnCPU = rounded(ms(after.self-before.self)/float64(len(a.viewers)), 3)
		if g.observer.pid > 0 {
			each := rounded(ms(after.server.cpu-before.server.cpu)/float64(len(a.viewers)), 3)
			s.Join.ServerCPU = &each
		}
	}
	if len(existing) > 0 {
		s.Join.Others = &Others{
			Viewers: len(existing), Latency: latency[video].latencies(),
			Loss: percent(got.missing, got.packets), StampLoss: percent(got.stampsMissing, got.stamps),
		}
	}
	return a, nil
}

// fillJoinTimes sets the quantiles of the time that new viewers took to reach each
// stage of a join.
func (g *generator) fillJoinTimes(a *joinResults, s *Step) {
	var post, connected, media, key histogram
	g.fleet.mu.Lock()
	for _, v := range a.viewers {
		post.add(v.answered)
		connected.add(v.connectTime)
		if !v.firstMedia.IsZero() {
			media.add(v.firstMedia.Sub(v.start))
		}
		if !v.firstKey.IsZero() {
			key.add(v.firstKey.Sub(v.start))
		}
	}
	g.fleet.mu.Unlock()
	s.Join.Post, s.Join.Connected = post.quantiles(), connected.quantiles()
	s.Join.FirstMedia, s.Join.FirstKeyframe = media.quantiles(), key.quantiles()
}

// hold waits for the measurement duration and runs the churn, if configured.
func (g *generator) hold(ctx context.Context) (replaced *joinResults, err error) {
	opCtx, cancel := context.WithTimeout(ctx, g.config.Duration)
	defer cancel()
	replaced = &joinResults{}
	var churn sync.WaitGroup
	if g.config.Churn > 0 {
		churn.Go(func() { replaced = g.replace(opCtx, g.config.Churn) })
	}
	var lost chan struct{} // nil without a publisher
	if g.publishers != nil {
		lost = g.publishers.lost
	}
	select {
	case <-opCtx.Done():
	case <-lost:
		err = errPublisherLost
		cancel()
	}
	churn.Wait()
	return replaced, errors.Join(err, ctx.Err())
}

// addChurn adds the outcomes of the churn joins to s.
func (s *Step) addChurn(a *joinResults) {
	s.Viewers.Replaced = len(a.viewers)
	s.Viewers.Refused += a.refused
	s.Viewers.Failed += a.failed
	s.Join.RetryAfter += a.withRetryAfter
	s.Join.Failures = append(s.Join.Failures, a.failures()...)
}

// fill computes the figures of a step.
func (g *generator) fill(s *Step, a, b sample, latency *latencies) {
	seconds := b.at.Sub(a.at).Seconds()
	got := b.all.since(a.all)
	s.Viewers.Closed = b.closed
	s.Viewers.Connected = len(a.perViewer)
	for v, had := range a.perViewer {
		if v.sampled {
			s.Viewers.Sampled++
		}
		if has, ok := b.perViewer[v]; ok && has == had {
			s.Viewers.Silent++
		}
		s.Profile = srtpName(v.profile)
	}
	m := &s.Media
	m.Seconds = rounded(seconds, 3)
	m.Packets, m.Received = got.packets, rounded(float64(got.packets)/seconds, 1)
	m.Mbit = rounded(float64(got.bytes)*8/seconds/1e6, 3)
	m.Latency, m.AudioLatency = latency[video].latencies(), latency[audio].latencies()
	s.Histogram = latency[video].bars()
	m.Requested, m.Repaired = got.requested, got.repaired
	m.Missing, m.Late, m.Twice, m.Undecryptable = got.missing, got.late, got.duplicates, got.undecryptable
	m.Stamps, m.StampsMissing = got.stamps, got.stampsMissing
	m.Loss = percent(got.missing, got.packets)
	if got.stamps > 0 {
		loss := percent(got.stampsMissing, got.stamps)
		m.StampLoss = &loss
	}
	if published := b.published - a.published; published > 0 {
		m.Published = rounded(float64(published)/seconds, 1)
		m.Keyframes, m.Requests = b.keyframes-a.keyframes, b.requests-a.requests
		if want := float64(published) * float64(len(a.perViewer)) / float64(g.config.streams()); want > 0 && g.config.Churn == 0 {
			short := rounded(100*(1-float64(got.packets)/want), 3)
			m.Short = &short
		}
	}
	s.Server = g.serverStats(s, a, b, got)
	s.Generator = g.generatorStats(a, b, got)
}

// serverStats returns the server's resource usage between a and b, or nil if it is not
// monitored.
func (g *generator) serverStats(s *Step, a, b sample, got totals) *Server {
	if g.observer.pid == 0 && g.observer.core < 0 {
		return nil
	}
	cpu := (b.server.cpu - a.server.cpu).Seconds()
	cores := cpu / b.at.Sub(a.at).Seconds()
	r := &Server{Cores: rounded(cores, 3), RSS: b.server.rss, PeakRSS: b.server.peak}
	if got.packets > 0 && cpu > 0 {
		r.CPUPerPacket = rounded(cpu*1e6/float64(got.packets), 3)
		r.CPUPerGB = rounded(cpu*1e9/float64(got.bytes), 3)
		r.ViewersPerCore = rounded(float64(s.Viewers.Connected)/cores, 1)
	}
	if s.Viewers.Connected > 0 {
		r.RSSPerViewer = rounded(float64(b.server.rss-g.before.rss)/float64(s.Viewers.Connected), 1)
	}
	if g.publishers != nil {
		r.RSSPerRoom = rounded(float64(b.server.rss-g.idle.rss)/float64(max(1, g.config.Rooms)), 1)
	}
	if all := b.server.coreAll - a.server.coreAll; g.observer.core >= 0 && all > 0 {
		busy := rounded(float64(b.server.core-a.server.core)/float64(all), 3)
		r.CoreBusy = &busy
	}
	return r
}
