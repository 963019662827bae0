package rollup

import (
	"cmp"
	"math"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
)

const (
	// maxLabel is the length in bytes at which names and causes are cut.
	maxLabel = 255
	// maxAmount limits each number of an event, so that sums do not overflow.
	maxAmount = 1 << 40
	// maxMinute is the end of the time that row keys can express.
	maxMinute = math.MaxUint32 - 2*minutesPerDay
	minuteMS  = 60_000
)

// Indexes of labels. They are part of the file format.
const (
	roomLabel = iota
	regionLabel
	countryLabel
	clientLabel
	deviceLabel
	protocolLabel
	labelCount
)

// labels are the properties by which sums are kept apart.
type labels [labelCount]string

func (l *labels) encode(b []byte) []byte {
	for _, label := range l {
		b = appendField(b, label)
	}
	return b
}

func decodeLabels(encoded []byte) (l labels) {
	d := decoder{data: encoded}
	for i := range l {
		l[i] = string(d.bytes())
	}
	return l
}

// labelAt returns one of the encoded labels.
func labelAt(encoded []byte, index int) []byte {
	d := decoder{data: encoded}
	for range index {
		d.bytes()
	}
	return d.bytes()
}

type cellKey struct {
	minute int64 // since the Unix epoch
	labels labels
}

// cells holds sums of one node.
type cells map[cellKey]*sums

// A batch holds the sums of events that are not yet in the file.
type batch struct {
	nodes  map[string]cells
	events int
	size   int // an estimate of the encoded size in bytes
	// versions holds the version that the last attempt to write the batch gave each node.
	versions map[string]int64
}

// add counts an event, for which isCounted must be true.
func (b *batch) add(e *schema.Event) {
	start := startOf(e)
	key := cellKey{start / minuteMS, labels{cut(e.Room), cut(e.Region), cut(e.Country), cut(e.Client), cut(e.Device), cut(e.Protocol)}}
	node := cut(e.Node)
	if b.nodes[node] == nil {
		if b.nodes == nil {
			b.nodes, b.versions = map[string]cells{}, map[string]int64{}
		}
		b.nodes[node] = cells{}
	}
	s := b.nodes[node][key]
	if s == nil {
		s = new(sums)
		b.nodes[node][key] = s
		b.size += 64 + len(key.labels[roomLabel])
	}
	b.events++
	b.size += 4

	cause := cmp.Or(cut(e.Cause), "unknown")
	switch e.Type {
	case schema.SessionStarted:
		if e.Role == schema.Viewer {
			s.counters[viewerSessions]++
		} else {
			s.counters[publisherSessions]++
		}
	case schema.SessionUsage:
		s.addUsage(e, start)
	case schema.SessionSummary:
		addCause(s, dropCause, cause, 1)
	case schema.QualityChanged:
		addCause(s, troubleCause, cause, 1)
	default:
		addCause(s, layerCause, cause, 1)
	}
}

// isCounted reports whether an event contributes to any metric.
func isCounted(e *schema.Event) bool {
	if start := startOf(e); start < 0 || start/minuteMS >= maxMinute {
		return false
	}
	hasRole := e.Role == schema.Viewer || e.Role == schema.Publisher
	switch e.Type {
	case schema.SessionStarted:
		return hasRole && !e.Moved
	case schema.SessionUsage:
		return hasRole
	case schema.SessionSummary:
		return e.Dropped && !e.Moved
	case schema.QualityChanged:
		return e.Cause != "" // a recovery has none
	default:
		return e.Type == schema.LayerChanged
	}
}

// startOf returns the time at which an event counts, in Unix milliseconds.
func startOf(e *schema.Event) int64 {
	if e.Type == schema.SessionUsage {
		return e.Time.UnixMilli() - amount(e.DurationMS)
	}
	return e.Time.UnixMilli()
}

func (s *sums) addUsage(e *schema.Event, start int64) {
	duration := amount(e.DurationMS)
	if e.Role == schema.Publisher {
		s.counters[publishedMS] += duration
		s.counters[bytesReceived] += amount(e.Bytes)
		return
	}
	s.counters[watchedMS] += duration
	s.counters[bytesSent] += amount(e.Bytes)
	s.counters[playedMS] += amount(e.PlayedMS)
	s.counters[freezes] += amount(e.Freezes)
	s.counters[freezeMS] += amount(e.FreezeMS)
	if e.FirstFrameMS > 0 {
		s.startMS.observe(amount(e.FirstFrameMS))
	}
	if e.Moved {
		return // its successor counts towards the peak
	}
	// The viewer counts at each whole second in [start, end).
	start %= secondsPerDay * 1000
	end := min(start+duration, start-start%minuteMS+minuteMS)
	if first, last := int32((start+999)/1000), int32((end+999)/1000); first < last {
		s.steps = append(s.steps, step{first, 1}, step{last, -1})
	}
}

func amount(n int64) int64 { return min(max(n, 0), maxAmount) }

func cut(label string) string {
	if len(label) <= maxLabel {
		return label
	}
	return strings.Clone(strings.ToValidUTF8(label[:maxLabel], ""))
}
