package room

import (
	"encoding/json"
	"slices"

	"github.com/sluicemedia/sluice/cluster"
)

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
