//go:build e2e && linux

// Package rewind_test tests rewinding, replays and clips in browsers.
package rewind_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
