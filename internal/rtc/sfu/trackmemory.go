package sfu

import (
	"time"
	"unsafe"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/packet"
)

const (
	// trackOverhead estimates the bytes of a track without packets: its ring's slots, its read
	// buffer and goroutine, and the unused parts of its slabs.
	trackOverhead = 64 << 10
	// storedOverhead is what a stored packet takes besides its payload.
	storedOverhead = int(unsafe.Sizeof(packet.Packet{}) + unsafe.Sizeof(uintptr(0)))
)

// packetSize returns the bytes of a stored packet, or 0 for nil.
func packetSize(p *packet.Packet) int {
	if p == nil {
		return 0
	}
	return storedOverhead + len(p.Payload)
}

// payer returns the publisher's Relayed.Payer, or "" if it is unknown.
func (c *Claim) payer() string {
	switch {
	case c.cfg.Memory != nil:
		return c.cfg.Memory.Owner().Payer()
	case c.cfg.Relayed != nil:
		return c.cfg.Relayed.Payer
	}
	return ""
}

// openAccount starts to charge the track to its publisher, or to its room if the publisher is unknown.
func (t *Track) openAccount() {
	if c := t.claim; c.cfg.Memory != nil {
		t.account = c.cfg.Memory.Part(memory.Packets)
	} else {
		t.account = t.rooms().cfg.Memory.Open(memory.Owner{Holder: fairshare.Holder{Credential: c.payer()}, Room: c.room.name}, memory.Packets)
	}
	t.account.Set(trackOverhead)
}

// charge updates the account. The ring and the cache both end with the newest packet, so the larger
// holds nearly all of the other. The track's lock must be held.
func (t *Track) charge() { t.account.SetRounded(trackOverhead + max(t.ring.bytes, t.cache.size())) }

// shrink applies a lower allowance without waiting for the next packet.
func (t *Track) shrink() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.retention.nextExpiry = time.Time{}
	t.expire(time.Now())
	t.charge()
}
