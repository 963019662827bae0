//go:build e2e

package web_test

import "testing"

func TestClientModules(t *testing.T) {
	f := newFakeGateway(t)
	p := openTab(t, newBrowser(t), f.url+"/")
	for _, failure := range eval[[]string](p, "import('/testdata/client.js').then((unit) => unit.run())") {
		t.Error(failure)
	}
}
