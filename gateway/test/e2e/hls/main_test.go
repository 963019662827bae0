//go:build e2e && linux

// Package hls_test tests HLS with real players and a cache.
package hls_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
