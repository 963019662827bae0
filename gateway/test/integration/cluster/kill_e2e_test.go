//go:build e2e

package cluster_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestKilledNode(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	url, kill := startChildNode(t, data)
	adminRequest(t, "POST", url+"/v1/rooms", `{"name":"kept","wait":true,"max_viewers":7}`)
	adminRequest(t, "POST", url+"/v1/rooms", `{"name":"changed"}`)
	adminRequest(t, "PATCH", url+"/v1/rooms/changed", `{"members":["zoe","ann"],"password":"secret words","locked":true}`)
	adminRequest(t, "POST", url+"/v1/rooms", `{"name":"gone"}`)
	adminRequest(t, "DELETE", url+"/v1/rooms/gone", "")
	adminRequest(t, "POST", url+"/v1/revocations", `{"identity":"bob"}`)
	snapshot := func(url string) (all []string) {
		for _, path := range []string{"/v1/rooms/kept", "/v1/rooms/changed", "/v1/rooms", "/v1/revocations"} {
			all = append(all, path+": "+adminRequest(t, "GET", url+path, ""))
		}
		return all
	}
	before := snapshot(url)
	kill()

	n := fixture.Start(t, withDataDirTokens(t, data))
	for i, after := range snapshot(n.LocalURL()) {
		if after != before[i] {
			t.Errorf("got  %s\nwant %s", after, before[i])
		}
	}
	if !strings.Contains(before[1], "ann") || strings.Contains(before[2], "gone") || !strings.Contains(before[3], "bob") {
		t.Errorf("the state before the kill is incomplete: %s", before)
	}
}
