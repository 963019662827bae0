package remote

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// Everything stands for all publications of a room, as "" does for its program.
	Everything = "*"
	// demandTimeout is how long a request waits for a source.
	demandTimeout = 8 * time.Second
)

// Demand starts the on-demand sources of a publication for a client that is not a viewer in the
// SFU, and keeps them for 30 s. It waits until they are live or have failed. If the room has
// no owner it gets one; if that is another node, Demand has to be called there.
func (s *Service) Demand(ctx context.Context, name, publication string) {
	if s.supervisor(name) == nil && !room.HasOnDemandSource(s.cfg.Node.Registry, name) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, demandTimeout)
	defer cancel()
	if _, err := s.cfg.Placer.Claim(ctx, name); err != nil {
		return // the caller finds that the room is not live
	}
	for s.cfg.Node.Owns(name) && s.request(name, publication) && retry.Sleep(ctx, settleTime) == nil {
	}
}

// request records a use of a publication, and reports whether its first media is yet to come.
func (s *Service) request(room, publication string) (pending bool) {
	v := s.supervisor(room)
	for _, r := range s.records(room, Source) {
		if t := v.task(r.id); t == nil || t.record.savedRevision() != r.savedRevision() {
			return true // the supervisor is about to load it
		}
	}
	if v == nil {
		return false
	}
	for _, t := range v.sourcesOf(publication) {
		t.requested.Store(time.Now().UnixNano())
		status := t.status()
		if status.State == idle {
			signal(v.wake)
		}
		pending = pending || t.record.OnDemand && status.Cause == ""
	}
	if !pending {
		return false
	}
	// Whatever is on air is not held up by a further source, such as the backup.
	info, _ := s.cfg.Rooms.Info(room)
	publication = cmp.Or(publication, info.Program)
	return !slices.ContainsFunc(info.Publications, func(p sfu.PublicationInfo) bool {
		return p.Live && (p.Name == publication || publication == Everything)
	})
}

// wanted returns the publications that viewers on any node, recordings and, optionally,
// destinations ask for.
func (v *supervisor) wanted(follower *sfu.Follower, destinations bool) []string {
	names := slices.Collect(maps.Keys(follower.Others()))
	for _, publication := range v.s.cfg.Recorded(v.room) {
		names = append(names, cmp.Or(publication, Everything))
	}
	for _, t := range v.list() {
		if destinations && t.record.id.Kind == Destination && !t.record.Disabled && t.unusable == "" {
			names = append(names, t.record.Publication)
		}
	}
	return names
}

// sourcesOf returns the sources that some publications need.
func (v *supervisor) sourcesOf(publications ...string) (sources []*task) {
	p := v.plan.Load()
	if slices.Contains(publications, "") {
		publications = append(publications, v.program(p), p.settings.ProgramAudio, p.settings.Backup)
	}
	all := slices.Contains(publications, Everything)
	if mix := p.settings.Mix; mix != nil && slices.Contains(publications, mix.Name) {
		publications, all = append(publications, mix.Sources...), all || len(mix.Sources) == 0
	}
	for _, t := range p.tasks {
		if t.record.id.Kind == Source && (all || slices.Contains(publications, t.record.id.Name)) {
			sources = append(sources, t)
		}
	}
	return sources
}

// program returns the publication that is the program, or would be if it were live.
func (v *supervisor) program(p *plan) string {
	const main = "main"
	switch {
	case p.settings.Program != "":
		return p.settings.Program
	case v.task(ID{Source, v.room, main}) != nil:
		return main
	case p.settings.Mix != nil:
		return p.settings.Mix.Name
	}
	if info, _ := v.s.cfg.Rooms.Info(v.room); info.Program != "" && info.Program != p.settings.Backup {
		return info.Program
	}
	for _, t := range p.tasks {
		if id := t.record.id; id.Kind == Source && id.Name != p.settings.Backup {
			return id.Name
		}
	}
	return ""
}
