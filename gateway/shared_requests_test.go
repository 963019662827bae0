package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// The requests alone would fit into the memory for HTTP, but their responses do not.
func sharedUnreadResponses(t *testing.T) {
	const path, requests = "/v1/rooms/loud/messages", 30
	n := start(t, withLittleHTTPMemory)
	a := recordingClient{t, n, ""}
	for range 13 {
		a.do(201, "POST", path, fmt.Sprintf(`{"text":%q,"body":%q}`, strings.Repeat("<", 4000), strings.Repeat("<", 16000)))
	}
	if got := len(a.do(200, "GET", path, "").Body); got > 300_000 {
		t.Errorf("got a list of %d bytes for messages of 260,000", got)
	}
	c := dialFlood(t, n.LocalURL(), "")
	c.client, c.window = "203.0.113.1", 0
	c.send(path, requests, make(chan floodResult, requests))
	if hlsMetric(n.metrics(t), `sluice_http_evicted_total{kind="request"}`) == 0 {
		t.Error("no request gave way")
	}
	if status, text := fetchFrom(t.Context(), h2Client(t), "198.51.100.1", n.LocalURL()+path); status != http.StatusOK {
		t.Errorf("another address got %d %.200s, want 200", status, text)
	}
}

// The operator shares an address with a flood that names another room in each request.
func sharedRequestsForManyNames(t *testing.T) {
	b := startRoomFixture(t, withLittleHTTPMemory)
	flood(t, b.n, "/hls/r*/index.m3u8", 0)
	operator, padding := recordingClient{t, b.n, "all-admin-key"}, strings.Repeat(" ", 60_000) // more than the flood leaves free
	operator.do(200, "PATCH", "/v1/rooms/demo", `{"locked":true}`+padding, "X-Forwarded-For", "203.0.113.1")
	operator.do(201, "POST", "/v1/revocations", `{"token_id":"one"}`+padding, "X-Forwarded-For", "203.0.113.1")
}
