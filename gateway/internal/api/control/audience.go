package control

import (
	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// viewerOf returns the caller as a viewer, from whom the room's audience is hidden, or nil if it may
// know the audience.
func viewerOf(r *api.Request) *events.Viewer {
	for _, grant := range []auth.Grant{auth.Publish, auth.Moderate, auth.Admin} {
		if r.Caller.Allows(r.Room(), grant) {
			return nil
		}
	}
	return &events.Viewer{Identity: r.Caller.Identity, Name: r.Caller.Name, Claimed: r.Caller.Claimed}
}
