//go:build e2e && linux

// Package media_test tests publishing and playback.
package media_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
