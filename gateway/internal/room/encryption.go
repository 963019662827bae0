package room

import (
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// checkEncryption refuses settings that combine e2ee with one that decodes the media.
func checkEncryption(r cluster.Room) error {
	var conflicts []string
	for name, on := range map[string]bool{"record": r.Record, "transcode": r.Transcode, "hls": r.HLS, "rtsp": r.RTSP, "mix": r.Mix != nil} {
		if on && r.E2EE {
			conflicts = append(conflicts, name)
		}
	}
	if conflicts == nil {
		return nil
	}
	slices.Sort(conflicts)
	return problem.Newf("room-encrypted", "e2ee cannot be combined with %s, because the node cannot decode end-to-end encrypted media. Turn off one or the other.",
		strings.Join(conflicts, ", "))
}

// checkEncryptionChange refuses to change e2ee while the room is in use. Its publishers
// would go on as before, so the setting would be untrue and a recording unplayable. Publishers
// that are not live yet do not prevent the change; access.Sessions ends them.
func (s *Service) checkEncryptionChange(current, changed cluster.Room) error {
	if current.E2EE == changed.E2EE {
		return nil
	}
	for _, kind := range []cluster.ItemKind{cluster.SourceItem, cluster.DestinationItem} {
		if changed.E2EE && len(s.node.Registry.Items(kind, current.Name)) > 0 {
			return problem.Newf("room-encrypted", "e2ee cannot be combined with sources or destinations. Delete them first.")
		}
	}
	if state, _ := s.reconciler.hub.State(current.Name); len(state.Recordings) > 0 {
		return problem.Newf("room-in-use", "e2ee cannot change while the room is being recorded. Stop the recording first.")
	}
	info, _ := s.sfu.Info(current.Name) // zero if the room has ended since
	if slices.ContainsFunc(info.Publications, func(p sfu.PublicationInfo) bool { return p.Live }) {
		return problem.Newf("room-in-use", "e2ee cannot change while the room has a publisher. Wait until the publishers have left, or end their sessions.")
	}
	return nil
}
