package packager

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// rungWait is how long missing rungs are waited for. The repair rung gets maxStartup, because
// players that start without it may have nothing that they can play.
const rungWait = 6 * time.Second

// rungDemand holds the program's rungs in the transcoder.
type rungDemand struct {
	hold   func(publication string, w transcode.Want) (release func())
	status func(publication string) transcode.Status

	publication, session string
	want                 transcode.Want
	release              func()           // nil without a hold
	last                 transcode.Status // at the last update
	missingSince         time.Duration

	// Faults of the session's source that the repair rung cures.
	longGOP      bool
	wrongTimings bool // B-frames are stamped in decoding order
}

// update adjusts the hold to the program.
func (d *rungDemand) update(p *program, now time.Duration) {
	if p.Session != d.session || p.Publication != d.publication {
		d.session, d.longGOP, d.wrongTimings, d.missingSince = p.Session, false, false, now
	}
	d.last = transcode.Status{State: transcode.Off}
	if d.hold == nil || len(p.Sources) == 0 {
		d.close()
		d.publication = p.Publication
		return
	}
	want := transcode.Want{Repair: d.replacesSource() || p.Sources[0].Codec != frames.H264, Keyframes: d.longGOP}
	if d.release == nil || want != d.want || p.Publication != d.publication {
		release := d.hold(p.Publication, want) // before the old one ends, so that the job goes on
		d.close()
		d.publication, d.want, d.release, d.missingSince = p.Publication, want, release, now
	}
	d.last.State = transcode.Starting
	if d.status != nil {
		d.last = d.status(p.Publication)
	}
	if p.Muted || !d.missing(p) {
		d.missingSince = now
	}
}

func (d *rungDemand) replacesSource() bool { return d.longGOP || d.wrongTimings }

// available reports whether the transcoder serves the program.
func (d *rungDemand) available() bool {
	return d.last.State != transcode.Off && d.last.State != transcode.Unavailable
}

// tooSmall reports whether the picture is too small even for the repair rung. The status may say
// so for a moment after a new hold.
func (d *rungDemand) tooSmall() bool { return d.want.Repair && d.last.Reason == transcode.NotNeeded }

func (d *rungDemand) missing(p *program) bool {
	return len(p.Rungs) == 0 || d.want.Repair && !p.HasRepair()
}

// pending reports whether rungs that the program lacks are about to appear.
func (d *rungDemand) pending(p *program, now time.Duration) bool {
	wait := rungWait
	if d.want.Repair {
		wait = maxStartup
	}
	unneeded := d.last.Reason == transcode.NotNeeded && !d.want.Repair
	return d.available() && !unneeded && d.missing(p) && now-d.missingSince < wait
}

func (d *rungDemand) close() {
	if d.release != nil {
		d.release()
		d.release = nil
	}
}
