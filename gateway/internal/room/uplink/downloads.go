package uplink

import (
	"net/netip"
	"sync/atomic"
	"time"
)

// maxDownloadShare is the part of the limit that one client's downloads can count as. Nothing
// admits them, so a client could otherwise keep all viewers out.
const maxDownloadShare = 0.1

// downloads counts the bytes since the last reading, by a hash of the client's subnet.
type downloads [256]atomic.Int64

// CountDownload counts bytes sent over HTTP, unless they stay on this host. It takes no lock.
func (l *Link) CountDownload(subnet netip.Addr, bytes int) {
	if subnet.IsLoopback() {
		return
	}
	var hash byte
	for _, b := range subnet.As16() {
		hash = 31*hash + b
	}
	l.downloads[hash].Add(int64(bytes))
}

// take returns the rate since the last call, and the part of it that counts against the limit.
func (d *downloads) take(elapsed time.Duration, limit int64) (total, counted int64) {
	for i := range d {
		rate := int64(8 * otherOverhead * float64(d[i].Swap(0)) / elapsed.Seconds())
		total += rate
		if limit > 0 {
			rate = min(rate, int64(maxDownloadShare*float64(limit)))
		}
		counted += rate
	}
	return total, counted
}
