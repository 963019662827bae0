package packager

import (
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// program is a snapshot of what a room shows.
type program struct{ playout.Program }

// hasOpus reports whether the audio can be packaged without ffmpeg.
func (p *program) hasOpus() bool { return strings.EqualFold(p.AudioCodec, frames.Opus) }

// layers returns the layers that fMP4 can carry. With preferRepair, the repair rung
// replaces the sources once it exists.
func (p *program) layers(preferRepair bool) []*playout.Layer {
	if preferRepair && p.HasRepair() {
		return p.Rungs
	}
	return slices.DeleteFunc(slices.Concat(p.Sources, p.Rungs), func(l *playout.Layer) bool { return !cmaf.Carries(l.Codec) })
}
