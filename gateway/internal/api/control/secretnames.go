package control

import (
	"maps"
	"slices"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// checkNames refuses a body that has a key in the place of a name. names holds the values by field.
func checkNames(a *access.Authority, r *api.Request, names map[string]string) error {
	for _, field := range slices.Sorted(maps.Keys(names)) {
		if a.IsSecret(r.Context(), names[field], r.Credentials.Token) {
			return problem.InvalidField("%s must not be a key, because others see it.", field)
		}
	}
	return nil
}

// publicationNames returns the fields of a room's settings that name publications.
func (b *roomRequest) publicationNames() map[string]string {
	return map[string]string{"program": b.Program.Value, "backup": b.Backup.Value, "program_audio": b.ProgramAudio.Value, "mix.name": b.Mix.Value.Name.Value}
}
