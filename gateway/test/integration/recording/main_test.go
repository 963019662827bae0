//go:build e2e

// Package recording_test tests the recording API, also across nodes.
package recording_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
