//go:build e2e

// Package limits_test tests that no caller can use up what all rooms share.
package limits_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
