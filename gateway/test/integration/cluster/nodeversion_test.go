package cluster_test

import (
	"net/http"
	"runtime/debug"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestNodeVersion(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		info, ok := debug.ReadBuildInfo()
		if !ok || info.Main.Version == "" {
			t.Fatal("the test binary has no module version")
		}
		n := fixture.StartNodes(t, 2)[0]
		testwait.Eventually(t, "n1 reaches n2", func() bool { return n.Do(t, "GET", "/v1/nodes/n2/drain", nil, "").StatusCode == http.StatusOK })
		type item struct{ ID, Version string }
		for path, want := range map[string]item{
			"self":          {"n1", info.Main.Version},
			"self?direct=1": {"n1", info.Main.Version},
			"n2":            {"n2", ""},
			"n2?direct=1":   {"n2", info.Main.Version},
		} {
			var got item
			n.Get(t, "/v1/nodes/"+path, &got)
			if got != want {
				t.Errorf("%s: got %+v, want %+v", path, got, want)
			}
		}
		for path, want := range map[string]int{"n3?direct=1": http.StatusNotFound, "n2?direct=yes": http.StatusBadRequest} {
			if resp := n.Do(t, "GET", "/v1/nodes/"+path, nil, ""); resp.StatusCode != want {
				t.Errorf("%s: got %d %s, want %d", path, resp.StatusCode, resp.Body, want)
			}
		}
	})
}
