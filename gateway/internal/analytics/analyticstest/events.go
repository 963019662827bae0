// Package analyticstest generates realistic analytics events for tests and benchmarks.
package analyticstest

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
)

// Config describes the events to generate.
type Config struct {
	Seed     uint64
	Start    time.Time
	Duration time.Duration
	Sessions int // not counting the successors of moved sessions
	Rooms    int // named "room-1" and so on, in order of popularity; 0 means 1,000
	Nodes    int // named "node-1" and so on; 0 means 3
}

// Month returns the configuration for a million sessions in 30 days.
func Month() Config {
	return Config{Seed: 1, Start: time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC), Duration: 30 * 24 * time.Hour, Sessions: 1_000_000}
}

// Events returns the same events for the same configuration, in constant memory. Sessions come in
// the order of their start, each with all its events, about nine on average. All times are within
// [Start, Start+Duration].
func Events(cfg Config) iter.Seq[schema.Event] {
	cfg.Rooms, cfg.Nodes = cmp.Or(cfg.Rooms, 1000), cmp.Or(cfg.Nodes, 3)
	return func(yield func(schema.Event) bool) {
		g := generator{cfg: cfg, rand: rand.New(rand.NewPCG(cfg.Seed, 0))} //nolint:gosec // Tests need a repeatable sequence.
		for i := range cfg.Sessions {
			g.events = g.events[:0]
			g.addSession(i)
			for _, e := range g.events {
				if !yield(e) {
					return
				}
			}
		}
	}
}

// A generator holds times as Unix milliseconds.
type generator struct {
	cfg    Config
	rand   *rand.Rand
	lastID uint64
	events []schema.Event // of the current session
}

// pick returns one of the values, and earlier ones more often.
func (g *generator) pick(values ...string) string { return values[g.skewed(len(values))] }

// skewed returns a number in [0, n) with roughly Zipf's distribution.
func (g *generator) skewed(n int) int {
	return min(int(math.Pow(float64(n+1), g.rand.Float64()))-1, n-1)
}

func (g *generator) chance(p float64) bool { return g.rand.Float64() < p }

func (g *generator) logNormal(median, sigma float64) int64 {
	return 1 + int64(median*math.Exp(sigma*g.rand.NormFloat64()))
}

func (g *generator) newID() string {
	g.lastID++
	return strconv.FormatUint(g.cfg.Seed, 36) + "-" + strconv.FormatUint(g.lastID, 36)
}

func (g *generator) addSession(i int) {
	// The rate of arrivals rises and falls once a day.
	length := float64(g.cfg.Duration.Milliseconds())
	period := length / max(1, math.Round(g.cfg.Duration.Hours()/24))
	offset := (float64(i) + g.rand.Float64()) / float64(g.cfg.Sessions) * length
	offset += 0.6 * period / (2 * math.Pi) * math.Sin(2*math.Pi*offset/period)
	start := g.cfg.Start.UnixMilli() + int64(offset)
	end := min(start+g.logNormal(150_000, 1.1), g.cfg.Start.Add(g.cfg.Duration).UnixMilli())

	session := g.describeSession()
	node := g.rand.IntN(g.cfg.Nodes)
	if g.cfg.Nodes > 1 && end-start > 10_000 && g.chance(0.02) {
		// The successor connects two seconds before the moved session ends.
		move := start + 1 + g.rand.Int64N(end-start-2000)
		g.addPart(session, node, part{start: start, end: move + 2000, movedAt: move})
		g.addPart(session, (node+1)%g.cfg.Nodes, part{start: move, end: end, isSuccessor: true})
		return
	}
	g.addPart(session, node, part{start: start, end: end})
}

func (g *generator) describeSession() schema.Event {
	e := schema.Event{
		Version: schema.Version, Room: "room-" + strconv.Itoa(1+g.skewed(g.cfg.Rooms)), Role: schema.Viewer,
		Protocol: schema.WebRTC, Publication: "main", Identity: fmt.Sprintf("%016x", g.rand.Uint64()),
		Client: g.pick("chrome", "safari", "firefox", "edge", "other"), Device: g.pick("desktop", "phone", "tablet", "tv"),
		Country:   g.pick("US", "DE", "IN", "BR", "GB", "FR", "JP", "", "CA", "ES", "IT", "NL", "AU", "MX", "PL", "SE", "KR", "ID", "NG", "ZA"),
		Transport: g.pick("udp", "udp", "relay", "tcp"),
	}
	switch {
	case g.chance(0.05):
		e.Role, e.Client, e.Device = schema.Publisher, g.pick("obs", "chrome", "ffmpeg"), ""
	case g.chance(0.15):
		e.Protocol, e.Transport = schema.HLS, ""
	case g.chance(0.03):
		e.Protocol = schema.Direct
	}
	return e
}

// A part is the time that a session spends on one node.
type part struct {
	start, end  int64
	movedAt     int64 // when its successor starts, or 0
	isSuccessor bool
}

func (g *generator) add(e schema.Event, t schema.Type, at int64) {
	e.ID, e.Type, e.Time = g.newID(), t, time.UnixMilli(at).UTC()
	g.events = append(g.events, e)
}

func (g *generator) addPart(session schema.Event, node int, p part) {
	session.Session, session.Node = g.newID(), "node-"+strconv.Itoa(node+1)
	session.Region = [...]string{"eu", "us"}[node%2]
	started, summary := session, session
	started.Moved = p.isSuccessor
	g.add(started, schema.SessionStarted, p.start)

	reports, hasBadLink := session.Role == schema.Viewer && g.chance(0.8), g.chance(0.1)
	kbps := g.logNormal(1500, 0.5)
	for from := p.start; from < p.end; {
		to := min(p.end, from-from%60_000+60_000)
		if from < p.movedAt {
			to = min(to, p.movedAt)
		}
		usage := session
		usage.DurationMS, usage.Bytes, usage.Moved = to-from, (to-from)*kbps/8, p.movedAt != 0 && from >= p.movedAt
		if reports {
			usage.PlayedMS, usage.Width, usage.Height = to-from, 1280, 720
			if from == p.start && !p.isSuccessor {
				usage.FirstFrameMS = g.logNormal(450, 0.7)
			}
		}
		if g.chance(0.01) || hasBadLink && g.chance(0.5) {
			g.addTrouble(session, from+g.rand.Int64N(to-from), to)
			if reports {
				usage.Freezes, usage.FreezeMS = 1+g.rand.Int64N(3), min(to-from, g.logNormal(900, 0.8))
			}
		}
		g.add(usage, schema.SessionUsage, to)
		addUsage(&summary, &usage)
		from = to
	}
	switch {
	case p.movedAt != 0:
		summary.Moved, summary.Cause = true, "drained"
	case g.chance(0.02) || hasBadLink && g.chance(0.3):
		summary.Dropped, summary.Cause = true, g.pick("timeout", "ice-failed", "dtls-failed")
	default:
		summary.Cause = g.pick("deleted", "closed-by-peer")
	}
	g.add(summary, schema.SessionSummary, p.end)
}

func addUsage(summary, usage *schema.Event) {
	summary.DurationMS += usage.DurationMS
	summary.Bytes += usage.Bytes
	summary.FirstFrameMS += usage.FirstFrameMS
	summary.PlayedMS += usage.PlayedMS
	summary.Freezes += usage.Freezes
	summary.FreezeMS += usage.FreezeMS
	summary.Width, summary.Height = usage.Width, usage.Height
}

// addTrouble adds the events of a period of poor quality.
func (g *generator) addTrouble(session schema.Event, from, to int64) {
	change := func(t schema.Type, at int64, before, after, cause string) {
		e := session
		e.Before, e.After, e.Cause = before, after, cause
		g.add(e, t, at)
	}
	cause := g.pick("loss", "bandwidth", "delay")
	change(schema.QualityChanged, from, "ok", cause, cause)
	if session.Role == schema.Viewer {
		change(schema.LayerChanged, from, "h", "l", g.pick("bandwidth", "viewer"))
		change(schema.LayerChanged, to, "l", "h", "bandwidth")
	}
	change(schema.QualityChanged, to, cause, "ok", "")
}
