//go:build e2e

package api_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

const snapshotPath = "/v1/cluster/snapshot"

func TestAccessForeignOrigins(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, func(c *gateway.Config) { c.Open = false })
	for origin, status := range map[string]int{
		"https://other.example": 403, "null": 403, "http://localhost.other.example": 403, "http://127.0.0.1.other.example": 403,
		n.URL(): 200, "http://localhost:3000": 200, "http://app.localhost": 200, "http://[::1]:5173": 200,
	} {
		fixture.WantStatus(t, n, status, snapshotPath, "Origin", origin)
	}
	for _, route := range n.Routes() {
		method, path, _ := strings.Cut(route, " ")
		if route == "GET /v1/rooms/:room/events" {
			continue // it never ends; HEAD covers it
		}
		need := requiredToken[route]
		// Calls need authentication, so this node refuses them to every origin.
		isCall := strings.HasPrefix(path, "/v1/calls") || path == "/v1/presence" || strings.HasPrefix(path, "/v1/me/")
		want := isCall && method != http.MethodOptions || strings.Contains(need, "admin") || need == "moderate-key" || need == "record-key-1"
		a := n.Do(t, method, fixture.RouteParam.ReplaceAllString(path, "none"), []string{"Origin", "https://other.example"}, "x")
		if got := a.StatusCode == http.StatusForbidden; got != want {
			t.Errorf("%s: got %d, want refused: %t", route, a.StatusCode, want)
		}
	}
	open := fixture.Start(t, func(c *gateway.Config) { c.Open = true })
	fixture.WantStatus(t, open, 403, "/v1/rooms", "Origin", "https://other.example")
	fixture.WantStatus(t, open, 403, snapshotPath, "Origin", "https://other.example")
	fixture.WantStatus(t, fixture.Start(t, fixture.WithTokens(t)), 200, snapshotPath, "Origin", "https://other.example", "Authorization", "Bearer all-admin-key")
}

func TestAccessDNSRebinding(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, func(c *gateway.Config) { c.NodeURL = "https://media.example" })
	for host, status := range map[string]int{"other.example": 403, "other.example:8080": 403, "localhost:1": 200, "192.0.2.1": 200, "[::1]:1": 200, "Media.example": 200} {
		fixture.WantStatus(t, n, status, snapshotPath, "Host", host, "User-Agent", "Mozilla/5.0")
		fixture.WantStatus(t, n, status, snapshotPath, "Host", host, "Origin", "http://"+host)
		fixture.WantStatus(t, n, 200, snapshotPath, "Host", host)
		fixture.WantStatus(t, n, status, snapshotPath, "Host", host, "Origin", "https://"+host, "X-Forwarded-For", "203.0.113.9")
	}
}
