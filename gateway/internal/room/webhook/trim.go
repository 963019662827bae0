package webhook

import (
	"errors"
	"time"

	"github.com/sluicemedia/sluice/internal/base/diskqueue"
)

// errNoSpace means that a protected account would have to give way.
var errNoSpace = errors.New("no space for more events")

// trim enforces an endpoint's size limits. The oldest pending events of the largest account
// become dead letters, and the oldest dead letters of the largest account are deleted.
func (c *txn) trim(endpoint string, cfg *Config, now time.Time) error {
	b := c.backlogs[endpoint]
	for b.pending.Len() > cfg.MaxPending || b.pending.Bytes() > cfg.MaxBytes {
		if !c.mayClean(&c.deadLettered) {
			return nil
		}
		k, err := c.victim(endpoint, bucketPending, exceeded(&b.pending, cfg.MaxBytes))
		if err == nil {
			err = c.deadLetter(endpoint, k, reasonOverflow, "", 0, now)
		}
		if err != nil {
			return err
		}
		c.moved = append(c.moved, eventRef{endpoint, k})
	}
	for b.dead.Len() > cfg.MaxDead || b.dead.Bytes() > cfg.DeadBytes {
		if !c.mayClean(&c.purged) {
			return nil
		}
		k, err := c.victim(endpoint, bucketDead, exceeded(&b.dead, cfg.DeadBytes))
		if err == nil {
			err = c.purge(endpoint, k)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// exceeded returns the measure by which a ledger is over its limits.
func exceeded(l *diskqueue.Ledger, maxBytes int64) diskqueue.Measure {
	if l.Bytes() > maxBytes {
		return diskqueue.ByBytes
	}
	return diskqueue.ByCount
}

// trimToDisk enforces diskLimit. A dead letter needs as much space as a pending event, so it
// deletes the oldest records of the largest account among those of both kinds.
func (c *txn) trimToDisk() error {
	for c.storedBytes() > c.diskLimit {
		endpoint, dead := c.largestLedger()
		if dead {
			k, err := c.victim(endpoint, bucketDead, diskqueue.ByBytes)
			if err == nil {
				err = c.purge(endpoint, k)
			}
			if err != nil {
				return err
			}
			continue
		}
		k, err := c.victim(endpoint, bucketPending, diskqueue.ByBytes)
		if err == nil {
			_, err = c.remove(endpoint, k)
		}
		if err != nil {
			return err
		}
		c.moved = append(c.moved, eventRef{endpoint, k})
		c.discarded++
	}
	return nil
}

func (c *txn) storedBytes() (sum int64) {
	for _, b := range c.backlogs {
		sum += b.pending.Bytes() + b.dead.Bytes()
	}
	return sum
}

// largestLedger returns where the account with the most bytes is.
func (c *txn) largestLedger() (endpoint string, dead bool) {
	var most int64
	for id, b := range c.backlogs {
		for _, l := range []*diskqueue.Ledger{&b.dead, &b.pending} {
			if l.Len() == 0 {
				continue
			}
			if _, _, bytes := l.Largest(diskqueue.ByBytes); bytes > most {
				endpoint, dead, most = id, l == &b.dead, bytes
			}
		}
	}
	return endpoint, dead
}

// victim returns the oldest record of the largest account in a bucket that is not empty.
func (c *txn) victim(endpoint string, part []byte, m diskqueue.Measure) (key, error) {
	ledger := c.backlogs[endpoint].ledger(part)
	oldest, _, _ := ledger.Largest(m)
	if c.protected[oldest.Account] {
		return key{}, errNoSpace
	}
	b, err := c.bucket(endpoint, part)
	if err != nil {
		return key{}, err
	}
	k, _, err := seek(b, oldest.Seq)
	c.journal.Remove(ledger, oldest) // even if damage has since changed the record's account
	return k, err
}
