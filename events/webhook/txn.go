package webhook

import (
	"encoding/json"
	"fmt"
	"time"

	"go.etcd.io/bbolt"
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
	moved        []eventRef // pending events that became dead letters without being sent
	deadLettered int        // pending events that cleanup made dead letters
	purged       int        // dead letters that cleanup deleted
	more         bool       // cleanup reached its limit and has more to do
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

func (c *txn) put(endpoint string, k key, r *record) error {
	b, err := c.bucket(endpoint, bucketPending)
	if err != nil {
		return err
	}
	value, err := json.Marshal(r)
	if err != nil {
		return err
	}
	name := k.bytes()
	b.FillPercent = 0.9 // keys only grow
	t := c.usages[endpoint]
	t.pending++
	t.pendingBytes += int64(len(name) + len(value))
	c.usages[endpoint] = t
	return b.Put(name, value)
}

// take deletes a record and returns it with its size. The size is 0 if the record does
// not exist, and r is nil if it does not exist or is corrupt.
func (c *txn) take(endpoint string, part []byte, k key) (r *record, size int64, err error) {
	b, err := c.bucket(endpoint, part)
	if err != nil {
		return nil, 0, err
	}
	name := k.bytes()
	value := b.Get(name)
	if value == nil {
		return nil, 0, nil
	}
	r, valid := decodeRecord(value)
	if !valid {
		r = nil
	}
	return r, int64(len(name) + len(value)), b.Delete(name)
}

// remove deletes a pending event and returns it, or nil if it does not exist or is
// corrupt.
func (c *txn) remove(endpoint string, k key) (*record, error) {
	r, size, err := c.take(endpoint, bucketPending, k)
	if err != nil || size == 0 {
		return nil, err
	}
	t := c.usages[endpoint]
	t.pending--
	t.pendingBytes -= size
	if r == nil {
		t.dropped++
	}
	c.usages[endpoint] = t
	return r, nil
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
	return c.putDead(endpoint, k, r)
}

func (c *txn) putDead(endpoint string, k key, r *record) error {
	b, err := c.bucket(endpoint, bucketDead)
	if err != nil {
		return err
	}
	value, err := json.Marshal(r)
	if err != nil {
		return err
	}
	name := k.bytes()
	t := c.usages[endpoint]
	t.dead++
	t.deadBytes += int64(len(name) + len(value))
	c.usages[endpoint] = t
	return b.Put(name, value)
}

// removeDead deletes a dead letter and returns it, or nil if it does not exist or is
// corrupt.
func (c *txn) removeDead(endpoint string, k key) (*record, error) {
	r, size, err := c.take(endpoint, bucketDead, k)
	if err != nil || size == 0 {
		return nil, err
	}
	t := c.usages[endpoint]
	t.dead--
	t.deadBytes -= size
	c.usages[endpoint] = t
	return r, nil
}

// trim enforces an endpoint's size limits: the oldest pending events become dead
// letters, and the oldest dead letters are deleted.
func (c *txn) trim(endpoint string, cfg *Config, now time.Time) error {
	for c.usages[endpoint].pendingExceeds(cfg) {
		if !c.mayClean(&c.deadLettered) {
			return nil
		}
		k, _, err := c.first(endpoint, bucketPending)
		if err == nil {
			err = c.deadLetter(endpoint, k, reasonOverflow, "", 0, now)
		}
		if err != nil {
			return err
		}
		c.moved = append(c.moved, eventRef{endpoint, k})
	}
	for c.usages[endpoint].deadExceeds(cfg) {
		if !c.mayClean(&c.purged) {
			return nil
		}
		if err := c.purgeOldest(endpoint); err != nil {
			return err
		}
	}
	return nil
}

// expire enforces an endpoint's age limits in the same way as trim, and then calls
// trim.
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
	for c.usages[endpoint].dead > 0 {
		_, r, err := c.first(endpoint, bucketDead)
		if err != nil {
			return err
		}
		if r.Died > limit || !c.mayClean(&c.purged) {
			break
		}
		if err := c.purgeOldest(endpoint); err != nil {
			return err
		}
	}
	return c.trim(endpoint, cfg, now)
}

// purgeOldest deletes the oldest dead letter.
func (c *txn) purgeOldest(endpoint string) error {
	k, _, err := c.first(endpoint, bucketDead)
	if err == nil {
		_, err = c.removeDead(endpoint, k)
	}
	t := c.usages[endpoint]
	t.dropped++
	c.usages[endpoint] = t
	return err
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
