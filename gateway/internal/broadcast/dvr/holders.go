package dvr

import (
	"context"
	"encoding/json"
	"math"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

const (
	// holderTable has a holderRecord for each node with media that exists only on its disk. An entry
	// outlasts the membership, which a dead node soon loses.
	holderTable = "dvr-holders"

	// A record is widened within holderInterval, and narrowed within holderRenewal.
	holderInterval = time.Second
	holderRenewal  = time.Minute

	// A record of more than maxHolderRecord bytes has one period for all series instead.
	maxHolderRecord = 100 << 10
	allSeries       = "*"
)

// holderRecord tells the other nodes what is missing while a node is away. It is a stored format.
type holderRecord struct {
	Voter  string            `json:"voter"` // a renamed node keeps it, and its disk
	Series map[string]period `json:"series"`
}

type period struct {
	From millis `json:"from"`
	To   millis `json:"to"`
}

func (r holderRecord) add(name string, p period) {
	if old, ok := r.Series[name]; ok {
		p = period{min(old.From, p.From), max(old.To, p.To)}
	}
	r.Series[name] = p
}

func (r holderRecord) periodOf(name string) period {
	if p, ok := r.Series[name]; ok {
		return p
	}
	return r.Series[allSeries]
}

func (r holderRecord) covers(other holderRecord) bool {
	for name, p := range other.Series {
		if own := r.periodOf(name); own.From > p.From || own.To < p.To || r.Voter != other.Voter {
			return false
		}
	}
	return true
}

// unknownRecord returns the record of a node that may hold anything.
func unknownRecord(voter string) holderRecord {
	return holderRecord{voter, map[string]period{allSeries: {0, math.MaxInt64}}}
}

func parseHolderRecord(e cluster.Entry) (r holderRecord) {
	if json.Unmarshal(e.Value, &r) != nil {
		return unknownRecord("")
	}
	return r
}

// awayFrom returns the absences of the dead and former members that hold media of a folder.
func (l *lister) awayFrom(ctx context.Context, f folder, members []cluster.Member) (list absences, err error) {
	records, err := l.holders.get(ctx, struct{}{}, func() (loaded[map[string]holderRecord], error) {
		all := loaded[map[string]holderRecord]{value: map[string]holderRecord{}, lifetime: openLifetime}
		for _, e := range l.node.Registry.Entries(holderTable, "", "", 0) {
			all.value[e.Key] = parseHolderRecord(e)
			all.size += 2 * len(e.Value)
		}
		return all, nil
	})
	if err != nil {
		return nil, err
	}
	for id, record := range records {
		isAsked := slices.ContainsFunc(members, func(m cluster.Member) bool {
			return m.State != cluster.Dead && (m.Node == id || m.Voter == record.Voter)
		})
		a, held := absenceFrom(id, f), record.periodOf(f.seriesName())
		a.from, a.to = max(a.from, held.From), min(a.to, held.To)
		if !isAsked && id != l.node.ID && a.from < a.to {
			list = append(list, a)
		}
	}
	return list, nil
}

// ForgetNode gives up the media on the disk of a node that an operator removes. It returns
// cluster.ErrNotFound if the node is not known to have any.
func (s *Service) ForgetNode(ctx context.Context, node string) error {
	if _, ok := s.node.Registry.Entry(orphanTable, node); ok {
		_ = s.node.Registry.DeleteEntry(ctx, cluster.Request{}, orphanTable, node) // that of a former member is ignored
	}
	if _, ok := s.node.Registry.Entry(holderTable, node); !ok {
		return cluster.ErrNotFound
	}
	return s.node.Registry.DeleteEntry(ctx, cluster.Request{}, holderTable, node)
}
