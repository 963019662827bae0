package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

const (
	// spaceShare is what one writer may use once only keptFromSettings is left, in bytes.
	spaceShare = preallocated / 64
	// commandOverhead estimates what a command takes beyond its size, in bytes.
	commandOverhead = 256
	// maxGrowth estimates by how many times its cost a command can enlarge a file, whose pages may
	// be more than half empty.
	maxGrowth = 3
	// maxSpaceMarks limits how many batches of entries a report can be corrected for.
	maxSpaceMarks = 4096
)

var errNoSpace = fmt.Errorf("%w: the disk is full, and its reserve is kept for more urgent writes or other clients", ErrNoLeader)

// spaceShares admits writes to the reserve, and divides the last of it among the writers. A burst
// can use the whole reserve between two reports, so it also counts the writes that a report does not
// include yet. The zero value is ready.
type spaceShares struct {
	own atomic.Pointer[spaceReport] // of this node; nil while it has ample space

	mu       sync.Mutex                 // guards the rest
	used     map[diskspace.Writer]int64 // bytes since the space became short
	admitted int64                      // cost of all writes so far, in bytes
	finished int64                      // the part of it whose writes have ended
	marks    []spaceMark                // oldest first
}

// spaceMark says that the writes which ended after the cost before are in the log up to an index.
type spaceMark struct {
	index  uint64
	before int64
}

// admit returns errNoSpace unless a write fits on at least need of the nodes that made the reports.
// A nil report stands for ample space. After a success, the caller must call finish.
func (s *spaceShares) admit(c spaceCharge, cost int64, reports []*spaceReport, need int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	left := s.leftOn(reports, need) - maxGrowth*cost
	switch {
	case c.keep > 0 && left < c.keep:
		return errNoSpace
	case left >= keptFromAdditions:
		s.used = nil
	case left >= keptFromSettings, c.writer == "":
	case s.used[c.writer] >= spaceShare:
		return errNoSpace
	default:
		if s.used == nil {
			s.used = map[diskspace.Writer]int64{}
		}
		s.used[c.writer] += cost
	}
	s.admitted += cost
	return nil
}

// leftOn returns the bytes that at least need of the nodes have left. s.mu is held.
func (s *spaceShares) leftOn(reports []*spaceReport, need int) int64 {
	var short []int64
	for _, r := range reports {
		if r == nil {
			need--
			continue
		}
		reported := s.finished
		if i, _ := slices.BinarySearchFunc(s.marks, r.Applied+1, func(m spaceMark, index uint64) int { return cmp.Compare(m.index, index) }); i < len(s.marks) {
			reported = s.marks[i].before
		}
		short = append(short, r.Left-maxGrowth*(s.admitted-reported))
	}
	if need <= 0 || len(short) == 0 {
		return math.MaxInt64
	}
	slices.Sort(short)
	return short[max(len(short)-need, 0)]
}

// finish records that an admitted write has ended, when the given index was applied.
func (s *spaceShares) finish(c spaceCharge, cost int64, res result, applied uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.marks) == 0 || s.marks[len(s.marks)-1].index < applied {
		s.marks = append(s.marks[max(0, len(s.marks)+1-maxSpaceMarks):], spaceMark{applied, s.finished})
	}
	s.finished += cost
	// The state keeps the result of a request, and that of a small command may be a large room.
	if used, counted := s.used[c.writer]; counted && res.Room != nil {
		text, _ := json.Marshal(res.Room)
		s.used[c.writer] = used + max(int64(len(text))-cost, 0)
	}
}

// admitWrite returns errNoSpace if a command must leave the reserve to others. Otherwise the caller
// must call finish with the command's result.
func (n *Node) admitWrite(c spaceCharge, data []byte) (finish func(result), err error) {
	cost := int64(len(data) + commandOverhead)
	if command, err := decodeCommand(data); err == nil && command.request.ID != "" {
		cost *= 2 // the state also keeps the result
	}
	reports, need := n.spaceReports()
	if err := n.space.admit(c, cost, reports, need); err != nil {
		return nil, err
	}
	return func(res result) { n.space.finish(c, cost, res, n.machine.applied.Load()) }, nil
}

// spaceReports returns the reports of the voters that are up, and the size of a majority of all
// voters. Only the leader has those of other nodes.
func (n *Node) spaceReports() (reports []*spaceReport, need int) {
	reports = []*spaceReport{n.space.own.Load()}
	if n.port == nil || !n.view.isLeader() {
		return reports, 1
	}
	voters := n.view.voters()
	for _, node := range voters {
		if hb, up := n.heartbeatTracker.latest(node); up && node != n.name {
			reports = append(reports, hb.Space)
		}
	}
	return reports, len(voters)/2 + 1
}
