//go:build e2e

package conformance_test

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"testing"

	"github.com/sluicemedia/sluice/conformance"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// TestNodeUntimed runs the untimed checks against our own node.
func TestNodeUntimed(t *testing.T) {
	target := targetOf(gatewaytest.Start(t))
	target.Parallel = 4
	for _, c := range conformance.Checks() {
		if untimed(c) {
			target.Only = append(target.Only, c.ID)
		}
	}
	checkNode(t, target)
}

// TestReportFormats writes a report as JSON and JUnit XML and parses both.
func TestReportFormats(t *testing.T) {
	n := gatewaytest.Start(t)
	target := targetOf(n)
	target.Only = []string{"WHIP-HTTP-01"}
	report, err := conformance.Run(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	var asJSON bytes.Buffer
	if err := report.WriteJSON(&asJSON); err != nil {
		t.Fatal(err)
	}
	var got struct {
		Checks []map[string]any `json:"checks"`
	}
	if err := json.Unmarshal(asJSON.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	if len(got.Checks) != 1 {
		t.Fatalf("got %d checks, want 1", len(got.Checks))
	}
	for key, want := range map[string]any{"id": "WHIP-HTTP-01", "level": "MUST", "result": "pass", "section": "RFC 9725 4.1", "detail": ""} {
		if got.Checks[0][key] != want {
			t.Errorf("%s: got %v, want %v", key, got.Checks[0][key], want)
		}
	}
	var asXML bytes.Buffer
	if err := report.WriteJUnit(&asXML); err != nil {
		t.Fatal(err)
	}
	var suite struct {
		Tests    int        `xml:"tests,attr"`
		Failures int        `xml:"failures,attr"`
		Cases    []struct{} `xml:"testcase"`
	}
	if err := xml.Unmarshal(asXML.Bytes(), &suite); err != nil {
		t.Fatal(err)
	}
	if suite.Tests != 1 || suite.Failures != 0 || len(suite.Cases) != 1 {
		t.Errorf("JUnit: got %+v, want 1 test, no failure, 1 case", suite)
	}
}

// targetOf returns a strict Target for the node.
func targetOf(n *gatewaytest.Node) conformance.Target {
	return conformance.Target{WHIP: n.URL() + "/whip/demo", WHEP: n.URL() + "/whep/demo", Strict: true}
}
