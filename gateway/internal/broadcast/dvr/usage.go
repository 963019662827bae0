package dvr

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

const pathUsage = "/node/dvr/usage" // a wire format, as is nodeReport

// Amount is some stored video. Its times are zero if it has no bytes.
type Amount struct {
	Bytes int64     `json:"bytes"`
	From  time.Time `json:"from"`
	To    time.Time `json:"to"`
}

func (a *Amount) add(more Amount) {
	if more.Bytes == 0 {
		return
	}
	if a.Bytes == 0 || more.From.Before(a.From) {
		a.From = more.From
	}
	if more.To.After(a.To) {
		a.To = more.To
	}
	a.Bytes += more.Bytes
}

// seriesUsage is what a series holds on a disk or in the store.
type seriesUsage struct {
	Room    string `json:"room"`
	Started int64  `json:"started"`
	Served  Amount `json:"served,omitzero"`
	Orphans Amount `json:"orphans,omitzero"`
	Keep    int    `json:"keep,omitempty"` // the longest of the orphans, in seconds
}

// usage sums up an inventory by series. It omits the batches that are about to be deleted. now comes
// from the clock guard.
func (inv inventory) usage(policies map[series]policy, now millis) []seriesUsage {
	all := map[series]seriesUsage{}
	for f, batches := range inv {
		p := policies[f.series]
		for _, b := range batches {
			if !p.isKnown() || !b.isGone(p, circumstances{now: now}) {
				u := all[f.series]
				u.add(p, b, now)
				all[f.series] = u
			}
		}
	}
	return slices.Collect(maps.Values(all))
}

func (u *seriesUsage) add(p policy, b batch, now millis) {
	u.Room, u.Started = p.room, p.started
	from, to, keep := b.oldest.from, max(b.newest.to, b.newest.last+1), max(p.terms(b.oldest, now).keep, p.terms(b.newest, now).keep)
	split := from // the video before it is orphaned
	if !p.inRoom {
		split = to
	} else if keep > p.keep { // the room keeps less, although nobody has ordered that
		split = min(max(millisOf(time.Now()).add(-seconds(p.keep)), from), to)
	}
	if b.oldest.last < p.doubted {
		split = max(split, min(p.doubted, to))
	}
	orphaned := int64(float64(b.bytes) * (float64(split-from) / float64(max(to-from, 1))))
	u.Orphans.add(Amount{orphaned, from.time(), split.time()})
	u.Served.add(Amount{b.bytes - orphaned, split.time(), to.time()})
	if orphaned > 0 {
		u.Keep = max(u.Keep, keep)
	}
}

// DiskUsage describes a node's --dvr-dir, in bytes.
type DiskUsage struct {
	Free  *int64 `json:"free"` // nil if the system does not tell
	Size  *int64 `json:"size"` // of the whole disk; likewise
	Used  int64  `json:"used"`
	Limit int64  `json:"limit"`
}

type nodeReport struct {
	Disk   DiskUsage     `json:"disk"`
	Series []seriesUsage `json:"series"`
}

// Usage is the DVR video of all nodes and of the store.
type Usage struct {
	Disks map[string]DiskUsage // by node
	// HasStore reports whether the store was listed, and IsForeign whether another installation may
	// have written the orphans in it.
	HasStore, IsForeign bool
	Unreachable         []string // the nodes, and the store, whose video is missing

	onDisks, inStore []seriesUsage
}

// RoomUsage is the video of a room's name.
type RoomUsage struct{ Served, Orphans Amount }

// ByRoom returns the video of each name that has some.
func (u Usage) ByRoom() map[string]RoomUsage {
	rooms := map[string]RoomUsage{}
	for _, part := range slices.Concat(u.onDisks, u.inStore) {
		sum := rooms[part.Room]
		sum.Served.add(part.Served)
		sum.Orphans.add(part.Orphans)
		rooms[part.Room] = sum
	}
	return rooms
}

// Usage asks all nodes and the store for what they hold.
func (s *Service) Usage(ctx context.Context) Usage {
	u := Usage{Disks: map[string]DiskUsage{}}
	var listed millis // what was uploaded before it counts in the store
	if s.store != nil {
		if found, err := s.surveyor.recent(ctx); err != nil {
			u.Unreachable = append(u.Unreachable, storeName)
		} else {
			policies := found.chunks.policies(s.deleter.policy)
			u.HasStore, u.IsForeign, listed = true, s.ownership.isForeign(found, policies), millisOf(found.began)
			u.inStore = found.chunks.usage(policies, s.deleter.byAge().now)
		}
	}
	reports, silent := noderpc.Gather[nodeReport](ctx, s.lister.rpc, pathUsage, url.Values{"listed": {strconv.FormatInt(int64(listed), 10)}})
	if own, err := s.report(ctx, listed); err == nil {
		reports[s.node.ID] = own
	} else {
		silent = append(silent, s.node.ID)
	}
	for id, report := range reports {
		u.Disks[id], u.onDisks = report.Disk, append(u.onDisks, report.Series...)
	}
	for _, m := range s.node.Registry.Members() {
		if m.State == cluster.Dead && m.Node != s.node.ID {
			silent = append(silent, m.Node)
		}
	}
	for _, e := range s.node.Registry.Entries(holderTable, "", "", 0) {
		voter := parseHolderRecord(e).Voter
		if !slices.ContainsFunc(s.node.Registry.Members(), func(m cluster.Member) bool { return m.Node == e.Key || m.Voter == voter }) {
			silent = append(silent, e.Key) // a former member
		}
	}
	u.Unreachable = append(u.Unreachable, silent...)
	return u
}

// serveUsage answers Usage.
func (s *Service) serveUsage(ctx context.Context, query url.Values) (any, error) {
	listed, err := strconv.ParseInt(query.Get("listed"), 10, 64)
	if err != nil {
		return nil, errPeerRequest
	}
	return s.report(ctx, millis(listed))
}

// report describes this node's disk, without the chunks that were uploaded before a time.
func (s *Service) report(ctx context.Context, listed millis) (r nodeReport, err error) {
	closed, err := s.retention.inventory.read(ctx)
	if err != nil {
		return r, err
	}
	inv := inventory{}
	for f, batches := range closed {
		if s.uploader == nil {
			inv[f] = slices.Clone(batches)
			continue
		}
		list, err := s.deleter.disk.list(ctx, f)
		if err != nil {
			return r, err
		}
		for _, c := range list {
			if stored, ok := s.uploader.copyOf(f.series, c); !ok || listed == 0 || millisOf(stored.uploaded) >= listed {
				inv.add(f.series, c)
			}
		}
	}
	for written := range s.writers.openBytes() {
		if open, _ := s.writers.unfinished(written); open.count > 0 {
			inv.add(written, open)
		}
	}
	space := s.writers.space
	r.Series = inv.usage(inv.policies(s.deleter.policy), s.deleter.byAge().now)
	r.Disk = DiskUsage{Used: space.used.Load(), Limit: space.limit.Load()}
	if free, size := diskspace.Measure(space.dir); size > 0 {
		r.Disk.Free, r.Disk.Size = &free, &size
	}
	return r, nil
}

// FoundOrphans is the result of Service.Orphans.
type FoundOrphans struct {
	room.Orphans
	Amount
	IsForeign   bool     // another installation may have written some of them
	Unreachable []string // the nodes that may hold more
}

// Orphans returns the orphans of a room's name. The error is a problem, also if there are none.
func (s *Service) Orphans(ctx context.Context, name string) (found FoundOrphans, err error) {
	u := s.Usage(ctx)
	if s.store != nil && !u.HasStore {
		return found, errStore
	}
	unknown := map[int64]bool{}
	for i, part := range slices.Concat(u.inStore, u.onDisks) {
		if part.Room != name || part.Orphans.Bytes == 0 {
			continue
		}
		switch p := s.deleter.policy(series{name, part.Started}); { // another node may be behind
		case !p.inRoom && part.Orphans.To.After(p.record.Deleted):
			unknown[part.Started] = true
			found.IsForeign = found.IsForeign || u.IsForeign && !p.isKnown() && i < len(u.inStore)
		case p.inRoom && (part.Keep > p.keep || millisOf(part.Orphans.From) < p.doubted):
			found.BeyondKeep = true
		default:
			continue
		}
		found.add(part.Orphans)
		found.Keep = max(found.Keep, part.Keep)
	}
	until := slices.MaxFunc([]time.Time{found.To, time.Now().UTC()}, time.Time.Compare)
	for _, started := range slices.Sorted(maps.Keys(unknown)) {
		found.Series = append(found.Series, dvrseries.Earlier{Started: started, Until: until, Adopted: true})
	}
	found.Unreachable = u.Unreachable
	switch {
	case found.Bytes > 0:
		return found, nil
	case len(u.Unreachable) > 0:
		return found, problem.Newf("node-unreachable", "No orphans of this room were found, but the node %s cannot be asked.", u.Unreachable[0])
	}
	return found, problem.Newf("not-found", "The room has no orphaned DVR video. GET /v1/storage, or sluice storage, shows the rooms that have some.")
}
