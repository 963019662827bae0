package cluster

import (
	"encoding/binary"
	"math"
	"time"
)

const (
	// requestTTL is how long the result of a request is stored for retries.
	requestTTL = 10 * time.Minute
	// expirySlack delays the removal of expired records, for nodes whose clocks are
	// behind.
	expirySlack = time.Hour
	// maxPurge limits the expired records that one command removes, to keep commands
	// fast.
	maxPurge = 64
)

// Record types in the keys of expiryBucket.
const (
	requestExpires    = 'q'
	revocationExpires = 'r'
	keyExpires        = 'k'
	entryExpires      = 'e'
)

// expiryKey returns a key for expiryBucket that sorts by time, or nil if the record
// never expires.
func expiryKey(at time.Time, recordType byte, name string) []byte {
	if at.IsZero() || at.Year() > 2200 { // near the limit of 64-bit nanoseconds
		return nil
	}
	ns := uint64(max(at.UnixNano(), 0))
	if at.Year() < 1970 {
		ns = 0
	}
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 9+len(name)), ns)
	return append(append(b, recordType), name...)
}

func (t *txn) expireAt(at time.Time, recordType byte, name string) error {
	k := expiryKey(at, recordType, name)
	if k == nil {
		return nil
	}
	t.nextExpiry = min(t.nextExpiry, int64(binary.BigEndian.Uint64(k)))
	return t.tx.Bucket(expiryBucket).Put(k, []byte{})
}

func (t *txn) cancelExpiry(at time.Time, recordType byte, name string) error {
	k := expiryKey(at, recordType, name)
	if k == nil {
		return nil
	}
	return t.tx.Bucket(expiryBucket).Delete(k)
}

// purgeExpired removes up to maxPurge expired records. It uses the log clock, which is
// the same on all nodes.
func (t *txn) purgeExpired() {
	if t.nextExpiry > t.now {
		return
	}
	for range maxPurge {
		k, _ := t.tx.Bucket(expiryBucket).Cursor().First()
		if len(k) < 9 {
			t.nextExpiry = math.MaxInt64
			return
		}
		t.nextExpiry = int64(binary.BigEndian.Uint64(k))
		if t.nextExpiry > t.now {
			return
		}
		recordType, name := k[8], string(k[9:])
		t.recordErr(t.tx.Bucket(expiryBucket).Delete(k))
		switch recordType {
		case requestExpires:
			t.recordErr(t.tx.Bucket(requestBucket).Delete([]byte(name)))
		case revocationExpires:
			if r, ok := get[Revocation](t.tx.Bucket(revocationBucket), name); ok {
				t.recordErr(t.tx.Bucket(revocationBucket).Delete([]byte(name)))
				t.emit(Change{Kind: RevocationExpired, Revocation: &r})
			}
		case entryExpires:
			t.dropEntry(name)
		case keyExpires:
			if key, ok := get[Key](t.tx.Bucket(keyBucket), name); ok {
				t.recordErr(t.tx.Bucket(keyBucket).Delete([]byte(name)))
				t.emitListChange(Change{Kind: KeyRemoved, Key: &key})
			}
		}
	}
}
