package webhook

import (
	"fmt"
	"time"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/base/diskqueue"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// Reasons why an event became a dead letter.
const (
	reasonRefused  = "refused"  // the endpoint rejected it too often
	reasonExpired  = "expired"  // it exceeded MaxAge
	reasonOverflow = "overflow" // too many events were pending
)

// txn is a write transaction. Its counts replace those of the store when it commits.
type txn struct {
	tx           *bbolt.Tx
	usages       map[string]usage
	backlogs     map[string]*backlog
	journal      diskqueue.Journal // of the changes to backlogs
	diskLimit    int64             // bytes of records that the disk has space for
	protected    map[string]bool   // accounts whose records must not be displaced
	discarded    uint64            // pending events that were deleted for lack of disk space
	moved        []eventRef        // pending events that were removed without being sent
	deadLettered int               // pending events that cleanup made dead letters
	purged       int               // dead letters that cleanup deleted
	more         bool              // cleanup reached its limit and has more to do
}

// maxCleanup limits each kind of cleanup in one transaction. Until deletions are
// committed, each one slows down bbolt's search for the first remaining key.
const maxCleanup = 4096

// mayClean increments count and returns true, unless count has reached maxCleanup.
func (c *txn) mayClean(count *int) bool {
	if *count >= maxCleanup {
		c.more = true
		return false
	}
	*count++
	return true
}

// eventRef identifies an event of an endpoint.
type eventRef struct {
	endpoint string
	key      key
}

// createBuckets creates the buckets of an endpoint.
func (c *txn) createBuckets(endpoint string) error {
	if c.backlogs[endpoint] == nil {
		c.backlogs[endpoint] = &backlog{}
	}
	b, err := c.tx.CreateBucketIfNotExists([]byte(endpoint))
	for _, part := range [][]byte{bucketPending, bucketDead} {
		if err == nil {
			_, err = b.CreateBucketIfNotExists(part)
		}
	}
	return err
}

func (c *txn) bucket(endpoint string, part []byte) (*bbolt.Bucket, error) {
	if b := c.tx.Bucket([]byte(endpoint)); b != nil {
		if inner := b.Bucket(part); inner != nil {
			return inner, nil
		}
	}
	return nil, fmt.Errorf("missing bucket %s of endpoint %s", part, endpoint)
}

// nextSeq returns the sequence number for a new event. Numbers are never reused.
func (c *txn) nextSeq() (uint64, error) {
	meta := c.tx.Bucket(bucketMeta)
	if meta == nil {
		return 0, fmt.Errorf("missing bucket %s", bucketMeta)
	}
	return meta.NextSequence()
}

// put stores a record as a pending event or a dead letter.
func (c *txn) put(endpoint string, part []byte, k key, r *record) error {
	b, err := c.bucket(endpoint, part)
	if err != nil {
		return err
	}
	value, err := jsonbody.Marshal(r)
	if err != nil {
		return err
	}
	b.FillPercent = 0.9 // keys mostly grow
	c.journal.Add(c.backlogs[endpoint].ledger(part), chargeOf(k, value))
	return b.Put(k.bytes(), value)
}

// take deletes a record and returns it, or nil if it does not exist or is corrupt.
func (c *txn) take(endpoint string, part []byte, k key) (r *record, found bool, err error) {
	b, err := c.bucket(endpoint, part)
	if err != nil {
		return nil, false, err
	}
	name := k.bytes()
	value := b.Get(name)
	if value == nil {
		return nil, false, nil
	}
	r, valid := decodeRecord(value)
	if !valid {
		r = nil
	}
	c.journal.Remove(c.backlogs[endpoint].ledger(part), chargeOf(k, value))
	return r, true, b.Delete(name)
}

// remove deletes a pending event and returns it, or nil if it does not exist or is
// corrupt.
func (c *txn) remove(endpoint string, k key) (*record, error) {
	r, found, err := c.take(endpoint, bucketPending, k)
	if found && r == nil {
		c.countDropped(endpoint)
	}
	return r, err
}

func (c *txn) countDropped(endpoint string) {
	t := c.usages[endpoint]
	t.dropped++
	c.usages[endpoint] = t
}

// deadLetter turns a pending event into a dead letter.
func (c *txn) deadLetter(endpoint string, k key, reason, failure string, tries int, now time.Time) error {
	r, err := c.remove(endpoint, k)
	if err != nil || r == nil {
		return err
	}
	r.Died, r.Reason, r.Failure, r.Tries = now.UnixMilli(), reason, failure, tries
	t := c.usages[endpoint]
	t.deadLettered++
	c.usages[endpoint] = t
	return c.put(endpoint, bucketDead, k, r)
}

// purge deletes a dead letter.
func (c *txn) purge(endpoint string, k key) error {
	c.countDropped(endpoint)
	_, _, err := c.take(endpoint, bucketDead, k)
	return err
}

// expire enforces an endpoint's age limits: pending events become dead letters, and dead
// letters are deleted. It then calls trim.
func (c *txn) expire(endpoint string, cfg *Config, now time.Time) error {
	b, err := c.bucket(endpoint, bucketPending)
	if err != nil {
		return err
	}
	limit := now.Add(-cfg.MaxAge).UnixMilli()
	var old []key // collected first, because a bucket must not change under its cursor
	cursor := b.Cursor()
	for name, value := cursor.First(); name != nil; name, value = cursor.Next() {
		k, err := parseKey(name)
		if err != nil {
			return err
		}
		r, _ := decodeRecord(value) // a corrupt record has time 0 and so expires
		if r.Since > limit && !r.Replayed {
			break // later events are newer, unless this one was replayed
		}
		if r.Since <= limit {
			if !c.mayClean(&c.deadLettered) {
				break
			}
			old = append(old, k)
		}
	}
	for _, k := range old {
		if err := c.deadLetter(endpoint, k, reasonExpired, "", 0, now); err != nil {
			return err
		}
		c.moved = append(c.moved, eventRef{endpoint, k})
	}
	limit = now.Add(-cfg.DeadAge).UnixMilli()
	for c.backlogs[endpoint].dead.Len() > 0 {
		k, r, err := c.first(endpoint, bucketDead)
		if err != nil {
			return err
		}
		if r.Died > limit || !c.mayClean(&c.purged) {
			break
		}
		if err := c.purge(endpoint, k); err != nil {
			return err
		}
	}
	return c.trim(endpoint, cfg, now)
}

func (c *txn) first(endpoint string, part []byte) (k key, r *record, err error) {
	b, err := c.bucket(endpoint, part)
	if err != nil {
		return key{}, nil, err
	}
	name, value := b.Cursor().First()
	if k, err = parseKey(name); err != nil {
		return key{}, nil, err
	}
	r, _ = decodeRecord(value)
	return k, r, nil
}
