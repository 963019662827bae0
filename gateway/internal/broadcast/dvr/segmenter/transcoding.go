package segmenter

import (
	"fmt"
	"slices"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// Transcoder makes the rungs of a room's publications.
type Transcoder interface {
	Hold(room, publication string, w transcode.Want) (release func())
	Status(room, publication string) transcode.Status
}

// transcoding holds the rungs of the program, in a room that asks for them.
type transcoding struct {
	transcoder Transcoder
	room       string

	publication string
	want        transcode.Want
	release     func() // nil without a hold
	// misordered is a session whose B-frames are stamped in decoding order, so that players would
	// show them in that order.
	misordered string
}

// layers returns the layers that may be the main video, and the others that are to be stored. The
// error is ErrUnsupported. With mayWait, rungs that are only unavailable for now cause none.
func (t *transcoding) layers(p *playout.Program, isOn, mayWait bool) (candidates, others []*playout.Layer, err error) {
	if len(p.Sources) == 0 {
		t.close()
		return nil, nil, nil
	}
	codec := p.Sources[0].Codec
	if !isOn {
		t.close()
		if !cmaf.Carries(codec) {
			return nil, nil, fmt.Errorf(`%w: the video is %s; publish H264, or set the room's "transcode" to "auto"`, ErrUnsupported, codec)
		}
		return p.Sources, nil, nil
	}
	isMisordered := t.misordered == p.Session
	t.hold(p.Publication, transcode.Want{Repair: codec != frames.H264 || isMisordered})
	if cmaf.Carries(codec) && (!isMisordered || !p.HasRepair()) {
		// The rung that repairs H264 for live viewers would only duplicate it.
		others = slices.DeleteFunc(slices.Clone(p.Rungs), func(l *playout.Layer) bool { return codec == frames.H264 && l.Area() > p.Sources[0].Area()/10*9 })
		return p.Sources, others, nil
	}
	if status := t.transcoder.Status(t.room, p.Publication); status.Impossible() || !mayWait && status.State == transcode.Unavailable {
		return nil, nil, fmt.Errorf("%w: the video is %s, which has to be transcoded; publish H264 instead, or fix this: %s", ErrUnsupported, codec, status.Detail)
	}
	return p.Rungs, nil, nil
}

func (t *transcoding) hold(publication string, want transcode.Want) {
	if t.release == nil || want != t.want || publication != t.publication {
		release := t.transcoder.Hold(t.room, publication, want) // before the old one ends, so that the job goes on
		t.close()
		t.publication, t.want, t.release = publication, want, release
	}
}

func (t *transcoding) close() {
	if t.release != nil {
		t.release()
		t.release = nil
	}
}
