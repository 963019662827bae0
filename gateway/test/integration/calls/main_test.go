//go:build e2e

// Package calls_test tests ringing, participants and data channels.
package calls_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
