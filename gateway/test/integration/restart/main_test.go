//go:build e2e

// Package restart_test stops, kills and starts a node under its clients.
package restart_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
