package broadcast_test

import (
	"net/http"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/fixture"
)

// hlsStatus returns the status of a HEAD request. It skips the validation against openapi.yaml,
// which is too slow to outrun a rate limit.
func hlsStatus(t *testing.T, n fixture.Node, path string) int {
	t.Helper()
	response, err := http.Head(n.LocalURL() + path)
	if err != nil {
		t.Error(err)
		return 0
	}
	response.Body.Close()
	return response.StatusCode
}
