package room

import (
	"encoding/json"
	"slices"

	"github.com/sluicemedia/sluice/cluster"
)

// OnDemandDVRWarning is the warning of a room with DVR and an on-demand source, and of that source.
const OnDemandDVRWarning = "DVR does not start an on-demand camera, which is stored only while someone watches it. To keep footage around the clock, turn on-demand off."

// HasOnDemandSource reports whether a room has a source that its viewers start. They have
// to connect first, so the room acts as with the setting wait.
func HasOnDemandSource(registry *cluster.Node, room string) bool {
	return slices.ContainsFunc(registry.Items(cluster.SourceItem, room), func(item cluster.Item) bool {
		var source struct {
			OnDemand bool `json:"on_demand"`
		}
		return json.Unmarshal(item.Value, &source) == nil && source.OnDemand
	})
}
