package sfu

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	// shortRetention is how long the ring keeps a packet while NACKs come promptly. It
	// also covers a recorder's look back and the audio before a speaker change.
	shortRetention = 1500 * time.Millisecond
	// longRetention allows six retransmissions at a round trip of a second, and a relay to
	// resume after it has lost its source.
	longRetention = 6 * time.Second
	// lateRequest is the age of a requested packet that switches to longRetention, early
	// enough that the next attempt still finds the packet.
	lateRequest = shortRetention / 3
	// longRetentionHold is how long longRetention outlasts its last reason.
	longRetentionHold = 30 * time.Second
	// expiryInterval is the shortest time between two searches for old packets, except at a
	// keyframe of a track without outputs.
	expiryInterval = 100 * time.Millisecond
)

// retention decides how long a track's ring keeps packets, so that its memory follows the
// bitrate. Arriving packets drive it, so a silent track needs no timer. See ADR 76.
type retention struct {
	late  atomic.Bool  // a viewer has requested a packet that was older than lateRequest
	feeds atomic.Int32 // outputs added by Feed, which may resume where they stopped
	// storageFeeds counts those of type StorageOutput instead. It changes under the room's lock.
	storageFeeds atomic.Int32
	// keyframe is the first packet of the keyframe cache, or nil. Audio is kept from its
	// arrival on, because a recording starts there.
	keyframe atomic.Pointer[packet.Packet]

	// Guarded by the track's lock.
	nextExpiry time.Time
	longUntil  time.Time
	lastOutput time.Time // when the track last had one
	earlierKey time.Time // the arrival of the keyframe before that of the cache
}

// requested records a viewer's request for p, which is nil if it has expired.
func (r *retention) requested(p *packet.Packet) {
	if p == nil || time.Since(p.Arrived) > lateRequest {
		r.late.Store(true)
	}
}

func hasFeed(t *Track) bool { return t.retention.feeds.Load() > 0 }

// hasLiveOutput reports whether an output is no StorageOutput. The track's lock must be held.
func (t *Track) hasLiveOutput() bool { return len(t.outs) > int(t.retention.storageFeeds.Load()) }

// expire removes the packets that are no longer needed from the ring. It keeps those of
// the keyframe cache, which new viewers are sent and may request again. The track's lock
// must be held.
func (t *Track) expire(now time.Time) {
	r := &t.retention
	if now.Before(r.nextExpiry) && (t.hasLiveOutput() || t.cache.keyframe() == r.keyframe.Load()) {
		return
	}
	r.nextExpiry = now.Add(expiryInterval)
	running := *t.claim.running.Load()
	// A recorder whose layer stops continues with another one, from an earlier keyframe.
	if r.late.Swap(false) || t.numbered || hasFeed(t) || slices.ContainsFunc(running, hasFeed) {
		r.longUntil = now.Add(longRetentionHold)
	}
	cutoff := now.Add(-shortRetention)
	if allowance := t.account.Allowance(); t.account.Size() > allowance { // the publisher has to give way
		if int64(t.cache.size()) > allowance {
			t.cache.reset()
		}
	} else if now.Before(r.longUntil) {
		cutoff = now.Add(-longRetention)
	}
	keep := t.newest
	if t.kind == video {
		key := t.cache.keyframe()
		if earlier := r.keyframe.Swap(key); earlier != nil && earlier != key {
			r.earlierKey = earlier.Arrived
		}
		if t.hasLiveOutput() {
			r.lastOutput = now
		}
		if key != nil {
			keep = key.Seq
			if t.needsOnlyCache(cutoff, now) {
				cutoff = now
			}
		}
	} else {
		for _, other := range running {
			if key := other.retention.keyframe.Load(); key != nil && key.Arrived.Before(cutoff) {
				cutoff = key.Arrived
			}
		}
	}
	t.ring.expire(t.newest, keep, cutoff)
}

// needsOnlyCache reports whether the video between cutoff and the cache is of no use: no output
// can start there without a keyframe, nobody can request it again, and no repair of it is awaited.
func (t *Track) needsOnlyCache(cutoff, now time.Time) bool {
	r := &t.retention
	return r.earlierKey.Before(cutoff) && r.lastOutput.Before(cutoff) && !now.Before(r.longUntil) && !t.recv.losses.nackEnabled
}
