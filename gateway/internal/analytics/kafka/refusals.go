package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/diskqueue"
)

// A broker refuses a bad event with the same error as every event of a topic that validates
// schemas, or whose size limit is too low. So an event is skipped only if the topic accepts
// another one in the same attempt. Until then the refusal is an outage.
const (
	// maxRefusals ends an attempt after so many events were refused in a row.
	maxRefusals = 8
	// One in fullSearchEvery attempts tries all events of the batch, in case the bad ones
	// are just many.
	fullSearchEvery = 16
)

// search is the state of one attempt to send a batch.
type search struct {
	refused []diskqueue.Record
	err     error // of the last refusal
	inARow  int
	full    bool
}

// send sends those records that are not settled, and skips the bad ones among them.
func (x *Exporter) send(ctx context.Context, records []diskqueue.Record) error {
	sent, s := x.sent.Load(), &search{full: x.failures%fullSearchEvery == 2}
	err := x.bisect(ctx, records, s)
	if err != nil && !isRejection(err) {
		return err
	}
	if x.sent.Load() == sent {
		return s.err
	}
	for _, r := range s.refused { // the topic may have been repaired since
		switch again := x.produce(ctx, []diskqueue.Record{r}); {
		case isRejection(again):
			x.reject(r, again)
		case again != nil:
			return again
		}
	}
	return err
}

// bisect finds the records that the broker refuses. It refuses a whole batch because of its
// size or of one record, so bisect then tries each half, down to single records.
func (x *Exporter) bisect(ctx context.Context, records []diskqueue.Record, s *search) error {
	records = slices.DeleteFunc(slices.Clone(records), func(r diskqueue.Record) bool { return x.settled[r.Seq] > 0 })
	sent := x.sent.Load()
	err := x.produce(ctx, records)
	if x.sent.Load() > sent {
		s.inARow = 0
	}
	switch {
	case !isRejection(err):
		return err
	case len(records) == 1:
		s.refused, s.err = append(s.refused, records[0]), err
		s.inARow++
		if s.inARow >= maxRefusals && !s.full {
			return err
		}
		return nil
	}
	half := len(records) / 2
	if err := x.bisect(ctx, records[:half], s); err != nil {
		return err
	}
	return x.bisect(ctx, records[half:], s)
}

func (x *Exporter) reject(r diskqueue.Record, err error) {
	x.settled[r.Seq] = len(r.Data)
	if total := x.rejected.Add(1); time.Since(x.rejectionLogged) > logInterval {
		x.rejectionLogged = time.Now()
		x.log.Error("Kafka rejects an event, which is skipped", "key", string(kafkaRecord(r).Key), "rejected", total, "err", err)
	}
}
