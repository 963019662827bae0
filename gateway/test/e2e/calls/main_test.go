//go:build e2e && linux

// Package calls_test tests meetings, ringing and encrypted calls.
package calls_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
