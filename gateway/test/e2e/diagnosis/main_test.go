//go:build e2e

// Package diagnosis_test tests that each fault gets its cause, and a healthy session none.
package diagnosis_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
