//go:build e2e

// Package api_test tests the HTTP API against openapi.yaml, who may call each route, and its
// lists. They are long tables of requests, so make test runs it without the race detector.
package api_test

import (
	"flag"
	"testing"

	"go.uber.org/goleak"
)

var update = flag.Bool("update", false, "rewrite generated files")

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
