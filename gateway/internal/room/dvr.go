package room

import (
	"cmp"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// Values of dvr.keep, in seconds.
const (
	minKeep, maxKeep = 60, dvrseries.MaxKeep
	defaultKeep      = 2 * 3600
)

// dvrChange is a merge patch of a room's dvr.
type dvrChange struct {
	Keep    jsonbody.Field[int]  `json:"keep"`
	Viewers jsonbody.Field[bool] `json:"viewers"`
}

func (c dvrChange) validate() error {
	if keep := c.Keep; keep.Set && !keep.Null && (keep.Value < minKeep || keep.Value > maxKeep) {
		return problem.InvalidField("dvr.keep must be %d to %d seconds, which is 31 days. To turn it off, set dvr to null, or use --reset dvr.", minKeep, maxKeep)
	}
	return nil
}

// applyDVR returns a changed copy of a room's dvr. Either may be nil.
func (e edit) applyDVR(old *cluster.DVR) *cluster.DVR {
	change := e.change.DVR
	if change.Null || old == nil && !change.Set && e.minKeep == 0 {
		return nil
	}
	d := cluster.DVR{Started: time.Now().UTC()}
	if old != nil {
		d = *old
	}
	if change.Value.Keep.Null { // only a number shortens keep, because that erases video
		d.Keep = max(d.Keep, defaultKeep)
	} else {
		change.Value.Keep.Apply(&d.Keep)
	}
	change.Value.Viewers.Apply(&d.Viewers)
	d.Keep = cmp.Or(max(d.Keep, e.minKeep), defaultKeep)
	if e.video.EraseBefore.After(d.Erased) {
		d.Erased = e.video.EraseBefore.UTC()
	}
	return &d
}

// checkDVR refuses dvr in a room without HLS, whose segments it stores.
func checkDVR(r cluster.Room) error {
	if r.DVR != nil && !r.HLS {
		return problem.InvalidField("dvr requires hls. Set hls to true, or set dvr to null, which erases what was stored.")
	}
	return nil
}
