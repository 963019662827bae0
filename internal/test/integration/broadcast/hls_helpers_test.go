package broadcast_test

import (
	"testing"

	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// hlsStatus returns the status of a HEAD request. It skips the validation against openapi.yaml,
// which is too slow to outrun a rate limit.
func hlsStatus(t *testing.T, n fixture.Node, path string) int {
	t.Helper()
	response, err := sim.Client(t).Head(n.LocalURL() + path)
	if err != nil {
		t.Error(err)
		return 0
	}
	response.Body.Close()
	return response.StatusCode
}
