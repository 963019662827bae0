//go:build e2e

package limits_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// The requests alone would fit into the memory for HTTP, but their responses do not.
func sharedUnreadResponses(t *testing.T) {
	const path, requests = "/v1/rooms/loud/messages", 30
	n := fixture.Start(t, withLittleHTTPMemory)
	a := fixture.RecordingClient{T: t, Node: n, Token: ""}
	for range 13 {
		a.Do(201, "POST", path, fmt.Sprintf(`{"text":%q,"body":%q}`, strings.Repeat("<", 4000), strings.Repeat("<", 16000)))
	}
	if got := len(a.Do(200, "GET", path, "").Body); got > 300_000 {
		t.Errorf("got a list of %d bytes for messages of 260,000", got)
	}
	c := fixture.DialFlood(t, n.LocalURL(), "")
	c.Client, c.Window = "203.0.113.1", 0
	c.Send(path, requests, make(chan fixture.FloodResult, requests))
	if fixture.HLSMetric(n.Metrics(t), `sluice_http_evicted_total{kind="request"}`) == 0 {
		t.Error("no request gave way")
	}
	if status, text := fixture.FetchFrom(t.Context(), fixture.H2Client(t), "198.51.100.1", n.LocalURL()+path); status != http.StatusOK {
		t.Errorf("another address got %d %.200s, want 200", status, text)
	}
}

// The operator shares an address with a flood that names another room in each request.
func sharedRequestsForManyNames(t *testing.T) {
	b := fixture.StartRoom(t, withLittleHTTPMemory)
	flood(t, b.Node, "/hls/r*/index.m3u8", 0)
	operator, padding := fixture.RecordingClient{T: t, Node: b.Node, Token: "all-admin-key"}, strings.Repeat(" ", 60_000) // more than the flood leaves free
	operator.Do(200, "PATCH", "/v1/rooms/demo", `{"locked":true}`+padding, "X-Forwarded-For", "203.0.113.1")
	operator.Do(201, "POST", "/v1/revocations", `{"token_id":"one"}`+padding, "X-Forwarded-For", "203.0.113.1")
}
