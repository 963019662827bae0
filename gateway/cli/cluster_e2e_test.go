//go:build e2e

package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestClusterCommands(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const nodes = `{"items":[{"id":"n2","state":"draining","heard":true,"load":0.256,"rooms":2,"sessions":31,"url":"https://n2.example"},{"id":"n1","state":"up","heard":true,"load":1},{"id":"n3","state":"up"}]}`
	for _, tc := range []struct {
		name         string
		args         string
		responses    map[string]string
		firstRequest string
		want         []string
		status       int
	}{
		{
			"status", "status",
			map[string]string{
				"GET /v1/cluster": `{"id":"x","leader":"n1","quorum":true,"voters":["n1","n2"]}`, "GET /v1/nodes?limit=1000": nodes,
			},
			"GET /v1/cluster",
			[]string{"NODE  STATE       ROLE    LOAD   ROOMS  SESSIONS  URL\nn1    up          leader  100 %", "n2    draining    voter   26 %   2      31        https://n2.example\n", "n3    up, silent  member  0 %    0      0         \n"},
			0,
		},
		{
			"no majority", "status",
			map[string]string{"GET /v1/cluster": `{"quorum":false}`, "GET /v1/nodes?limit=1000": `{"items":[]}`},
			"GET /v1/cluster",
			[]string{"no majority"},
			1,
		},
		{
			"status as JSON", "status --json",
			map[string]string{"GET /v1/cluster": `{"quorum":true,"x":1}`, "GET /v1/nodes?limit=1000": nodes},
			"GET /v1/cluster",
			[]string{`{"cluster":{"quorum":true,"x":1},"nodes":{"items":[`},
			0,
		},
		{
			"drain", "drain n2 --deadline 90s",
			map[string]string{"POST /v1/nodes/n2/drain": "{}"},
			`POST /v1/nodes/n2/drain {"deadline":"1m30s"}`,
			[]string{"n2 is draining", "undrain n2"},
			0,
		},
		{
			"drain and wait", "drain n2 --wait",
			map[string]string{"POST /v1/nodes/n2/drain": "{}", "GET /v1/nodes/n2/drain": `{"phase":"drained","rooms_left":0,"sessions_left":0}`},
			"GET /v1/nodes/n2",
			[]string{"drained: 0 rooms and 0 sessions left"},
			0,
		},
		{
			"drain canceled", "drain n2 --wait --json",
			map[string]string{"POST /v1/nodes/n2/drain": "{}", "GET /v1/nodes/n2/drain": `{"phase":"none","sessions_left":4}`},
			"GET /v1/nodes/n2",
			[]string{"{\"phase\":\"none\",\"sessions_left\":4}\n", "was canceled"},
			1,
		},
		{"undrain", "undrain n2", map[string]string{"POST /v1/nodes/n2/undrain": "{}"}, "POST /v1/nodes/n2/undrain", []string{"n2 is back in service"}, 0},
		{"undrain unknown node", "undrain n/4", nil, "POST /v1/nodes/n%2F4/undrain", []string{"There is no such node. See /v1/nodes."}, 1},
		{"remove", "remove n2", map[string]string{"DELETE /v1/nodes/n2": "{}"}, "DELETE /v1/nodes/n2", []string{"n2 was removed from the cluster"}, 0},
		{"remove by force", "remove n2 --force --json", map[string]string{"DELETE /v1/nodes/n2?force=1": "{}"}, "DELETE /v1/nodes/n2?force=1", nil, 0},
		{"remove too early", "remove n2", map[string]string{"DELETE /v1/nodes/n2": `409 {"title":"The node serves.","detail":"Drain it."}`}, "DELETE /v1/nodes/n2", []string{"The node serves. Drain it."}, 1},
		{"wrong token", "undrain n2 --token-file /dev/null", nil, "POST /v1/nodes/n2/undrain", []string{"A token is needed.", "--token-file"}, 2},
		{"no node", "status", map[string]string{"GET /v1/cluster": "404 <html>"}, "GET /v1/cluster", []string{"is it a sluice node"}, 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			url, requests := fakeCluster(t, tc.responses)
			args := append([]string{"cluster"}, strings.Fields(tc.args)...)
			if !strings.Contains(tc.args, "--token-file") {
				args = append(args, "--token-file", token)
			}
			var out strings.Builder
			err := run(t.Context(), append(args, "--url", url+"/"), &out, io.Discard)
			if exitStatus(err) != tc.status {
				t.Errorf("got %v with status %d, want %d", err, exitStatus(err), tc.status)
			}
			if err != nil {
				out.WriteString(err.Error())
			}
			for _, want := range tc.want {
				if !strings.Contains(out.String(), want) {
					t.Errorf("got\n%s\nwant %q in it", out.String(), want)
				}
			}
			if len(*requests) == 0 || (*requests)[0] != tc.firstRequest {
				t.Errorf("got requests %q, want %q first", *requests, tc.firstRequest)
			}
		})
	}
	if err := run(t.Context(), []string{"cluster", "status", "--url", "http://127.0.0.1:1"}, io.Discard, io.Discard); exitStatus(err) != 2 {
		t.Errorf("connection refused: got %v with status %d, want 2", err, exitStatus(err))
	}
}
