package placement

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/load"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/fairqueue"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// LoadSource returns the measurements of a node's media path. otherDrops counts the
// packets that the node's other sockets dropped because the link was full.
func LoadSource(rooms *sfu.Rooms, sessions *session.Table, otherDrops func() uint64) load.Source {
	return load.Source{
		Census: func() (c load.Census) {
			for role, sessionRole := range [...]session.Role{load.Viewer: session.RoleViewer, load.Publisher: session.RolePublisher} {
				n := sessions.Census(sessionRole)
				c.Connected[role], c.Connecting[role] = n.Connected, n.Connecting
			}
			return c
		},
		Media: func() load.Media {
			in, out := rooms.Stats(), sessions.Load()
			return load.Media{
				Busy: out.Busy, Delay: out.Delay,
				PacketsIn: in.Packets, PacketsOut: out.Packets,
				SendDrops: out.SharedDrops + otherDrops(), Backlog: out.Backlog, RecvDrops: out.ReceiveDrops,
				Joins:     sessions.Census(session.RoleViewer).Joined,
				Publishes: sessions.Census(session.RolePublisher).Joined,
				Idle:      in.Idle,
			}
		},
	}
}

// Admission refuses offers while the node is overloaded.
type Admission struct {
	monitor  *load.Monitor
	census   func() load.Census
	log      *slog.Logger
	children func() time.Duration
}

// NewAdmission returns an Admission that admits every offer until Run has measured the load.
func NewAdmission(source load.Source, log *slog.Logger) *Admission {
	a := &Admission{census: source.Census, log: log, children: func() time.Duration { return 0 }}
	a.Measure(source)
	return a
}

// Measure replaces the source of the measurements. It must be called before Run.
func (a *Admission) Measure(source load.Source) {
	source.Children = func() time.Duration { return a.children() }
	a.monitor = load.NewMonitor(source, a.logChange)
}

// CountChildren adds the cumulative CPU time of child processes to the load. It must be
// called before Run.
func (a *Admission) CountChildren(cpu func() time.Duration) { a.children = cpu }

// Run measures the load until ctx is done.
func (a *Admission) Run(ctx context.Context) { a.monitor.Run(ctx) }

// Status returns the last measurement.
func (a *Admission) Status() load.Status { return a.monitor.Status() }

// Admit reserves capacity for the holder's offer, or returns an error. In a burst of joins it
// waits for up to fairqueue.MaxWait, so the caller must hold no lock. The caller calls done after
// it has answered or refused the offer. Call Admit after authorization, so that
// unauthorized clients learn nothing about the load, and before parsing the offer.
func (a *Admission) Admit(ctx context.Context, role load.Role, holder fairshare.Holder) (done func(), err error) {
	done, reason := a.monitor.Wait(fairqueue.WithHolder(ctx, holder), role)
	if reason != load.ReasonNone {
		return nil, problem.New("overloaded")
	}
	return done, nil
}

// Load returns the node's CPU use, sessions and fullness, for its reports to other nodes.
func (a *Admission) Load() cluster.Load {
	s := a.Status()
	l := cluster.Load{CPU: max(s.CPU, s.Shards), Full: slices.Contains(s.Closed[:], true)}
	for _, n := range a.census().Connected {
		l.Viewers += n
	}
	return l
}

func (a *Admission) logChange(c load.Change) {
	attrs := []any{
		slog.String("role", c.Role.String()), slog.String("reason", string(c.Why)), slog.Float64("cpu", c.Status.CPU),
		slog.Float64("shards", c.Status.Shards), slog.Float64("memory", c.Status.Memory), slog.Float64("limit", c.Status.Limit),
		slog.Int64("delay_ms", c.Status.Delay.Milliseconds()), slog.Int("viewers_left", c.Status.Room),
	}
	if c.Closed {
		a.log.Warn("offers refused for load", attrs...)
	} else {
		a.log.Warn("offers accepted again", attrs...)
	}
}
