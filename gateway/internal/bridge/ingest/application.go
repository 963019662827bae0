package ingest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
)

// Other servers take rtmp://HOST/APPLICATION/STREAM. Here, that names a room and its key.
// The explanation never repeats the key, which may be a secret.

// applications are the usual names there.
var applications = []string{"app", "hls", "live", "liveapp", "origin", "rtmp", "stream"}

// mayNameApplication reports whether a request has a key, for a room with such a name that nobody has created.
func (s *Service) mayNameApplication(r bridge.Request) bool {
	_, isPermanent := s.cfg.Stages.Node.Registry.Room(r.Room)
	return r.Protocol == bridge.RTMP && r.Key != "" && !isPermanent && slices.Contains(applications, strings.ToLower(r.Room))
}

// explainRoom says how the URL of an encoder was read.
func explainRoom(room string) string {
	return fmt.Sprintf("In rtmp://HOST/ROOM/KEY, the room is %q, and what follows it is a stream key, not a name. Give each stream its own ROOM.", room)
}

// Warnings tells the operator of a room that its encoder may have meant another.
func (s *Service) Warnings(r cluster.Room) []string {
	if r.Revision != 0 || !s.names.any(nameKey{r.Name, access.MainPublication}, func(p *publisher) bool { return p.mayBeMisplaced.Load() }) {
		return nil
	}
	return []string{explainRoom(r.Name)}
}
