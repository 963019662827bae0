//go:build e2e

// Package broadcast_test tests HLS, transcoding and mixes.
package broadcast_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
