//go:build e2e && linux

// Package transcode_test tests rungs, their workers and mixes.
package transcode_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
