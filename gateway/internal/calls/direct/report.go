package direct

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/name"
)

// Limits of a Report.
const (
	maxBitrate      = 10_000_000_000 // bit/s
	maxRTT          = 60_000         // ms
	maxPublications = 4
	maxPaths        = maxLimit * maxPublications
)

// Causes of a path.
const (
	causeConnected   = "connected"   // the direct connection carries the media
	causeMode        = "mode"        // the room's plan requires the gateway
	causeUnreachable = "unreachable" // no media arrived on a new direct connection
	causeStalled     = "stalled"     // the media stopped arriving
	causeLoss        = "loss"        // too many packets were lost
	causeClosed      = "closed"      // the sender ended or refused the connection
)

var gatewayCauses = []string{causeMode, causeUnreachable, causeStalled, causeLoss, causeClosed}

// Report is what a participant that can connect directly tells the room's owner.
type Report struct {
	Publications []string `json:"publications"` // that it can send directly
	Uplink       int64    `json:"uplink"`       // estimated capacity in bit/s; 0 if unknown
	Bitrate      int64    `json:"bitrate"`      // of its media to one receiver, in bit/s
	RTT          float64  `json:"rtt_ms"`
	Loss         float64  `json:"loss"`  // 0 to 1
	Paths        []Path   `json:"paths"` // a publication that is not listed arrives through the gateway
}

// Path is the way by which a participant receives a publication.
type Path struct {
	Publication string `json:"publication"`
	Path        string `json:"path"`
	Cause       string `json:"cause"`
}

// check returns a problem that names the first invalid field.
func (r *Report) check() error {
	switch {
	case r.Uplink < 0 || r.Uplink > maxBitrate:
		return invalid("uplink must be from 0 to %d bit/s.", int64(maxBitrate))
	case r.Bitrate < 0 || r.Bitrate > maxBitrate:
		return invalid("bitrate must be from 0 to %d bit/s.", int64(maxBitrate))
	case r.RTT < 0 || r.RTT > maxRTT:
		return invalid("rtt_ms must be from 0 to %d.", maxRTT)
	case r.Loss < 0 || r.Loss > 1:
		return invalid("loss must be from 0 to 1.")
	case len(r.Publications) > maxPublications:
		return invalid("publications may have at most %d items.", maxPublications)
	case len(r.Paths) > maxPaths:
		return invalid("paths may have at most %d items.", maxPaths)
	}
	for i, publication := range r.Publications {
		if !name.Valid(publication) {
			return invalid("publications[%d] is not the name of a publication.", i)
		}
	}
	for i, p := range r.Paths {
		switch {
		case !name.Valid(p.Publication):
			return invalid("paths[%d].publication is not the name of a publication.", i)
		case findPath(r.Paths[:i], p.Publication) != nil:
			return invalid("paths[%d] repeats the publication %s.", i, p.Publication)
		case p.Path != modeDirect && p.Path != modeGateway:
			return invalid("paths[%d].path must be direct or gateway.", i)
		case p.Path == modeDirect && p.Cause != causeConnected:
			return invalid("paths[%d].cause must be connected for a direct path.", i)
		case p.Path == modeGateway && !slices.Contains(gatewayCauses, p.Cause):
			return invalid("paths[%d].cause must be one of %s for a path through the gateway.", i, strings.Join(gatewayCauses, ", "))
		}
	}
	return nil
}

func invalid(format string, args ...any) error {
	return &problem.Error{Type: "field-invalid", Detail: fmt.Sprintf(format, args...)}
}

// findPath returns the path of a publication, or nil.
func findPath(paths []Path, publication string) *Path {
	if i := slices.IndexFunc(paths, func(p Path) bool { return p.Publication == publication }); i >= 0 {
		return &paths[i]
	}
	return nil
}

func isDirect(paths []Path, publication string) bool {
	p := findPath(paths, publication)
	return p != nil && p.Path == modeDirect
}
