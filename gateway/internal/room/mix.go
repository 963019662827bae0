package room

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
	"github.com/sluicemedia/sluice/internal/base/name"
)

const (
	maxMixSources              = 9
	minMixHeight, maxMixHeight = 180, 1080
	defaultMixHeight           = 720
	defaultMixName             = "mix"
)

// mixChange is a merge patch of a room's mix.
type mixChange struct {
	Name    jsonbody.Field[string]   `json:"name"`
	Layout  jsonbody.Field[string]   `json:"layout"`
	Sources jsonbody.Field[[]string] `json:"sources"`
	Height  jsonbody.Field[int]      `json:"height"`
}

func (c mixChange) validate() error {
	sources, height := c.Sources.Value, c.Height.Value
	switch {
	case c.Name.Value != "" && !name.Valid(c.Name.Value):
		return problem.InvalidField("mix.name must be the name of a publication.")
	case !slices.Contains([]string{"", cluster.MixGrid, cluster.MixPictureInPicture}, c.Layout.Value):
		return problem.InvalidField("mix.layout must be grid or pip.")
	case len(sources) > maxMixSources:
		return problem.InvalidField("mix.sources must have at most %d items.", maxMixSources)
	case slices.ContainsFunc(sources, func(s string) bool { return !name.Valid(s) }):
		return problem.InvalidField("mix.sources must be names of publications.")
	case len(slices.Compact(slices.Sorted(slices.Values(sources)))) < len(sources):
		return problem.InvalidField("mix.sources must not name a publication twice.")
	case height != 0 && (height < minMixHeight || height > maxMixHeight || height%2 != 0):
		return problem.InvalidField("mix.height must be an even number from %d to %d.", minMixHeight, maxMixHeight)
	}
	return nil
}

// apply returns a changed copy of a mix, which may be nil, with all defaults filled in. If it
// differs, it counts for holder.
func (c mixChange) apply(old *cluster.Mix, holder string) *cluster.Mix {
	var m cluster.Mix
	if old != nil {
		m = *old
	}
	c.Name.Apply(&m.Name)
	c.Layout.Apply(&m.Layout)
	c.Sources.Apply(&m.Sources)
	c.Height.Apply(&m.Height)
	if len(m.Sources) == 0 {
		m.Sources = nil // as the registry returns it
	}
	m.Name, m.Layout, m.Height = cmp.Or(m.Name, defaultMixName), cmp.Or(m.Layout, cluster.MixGrid), cmp.Or(m.Height, defaultMixHeight)
	if !reflect.DeepEqual(&m, old) {
		m.Holder = holder
	}
	return &m
}

// checkMix refuses a mix that would contain itself.
func checkMix(m *cluster.Mix) error {
	if m != nil && slices.Contains(m.Sources, m.Name) {
		return problem.InvalidField("mix.sources must not contain the mix itself, %q.", m.Name)
	}
	return nil
}
