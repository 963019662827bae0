//go:build e2e && linux

// Package recording_test tests recordings and composed videos.
package recording_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
