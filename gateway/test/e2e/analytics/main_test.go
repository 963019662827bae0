//go:build e2e && linux

// Package analytics_test tests analytics, their exports and webhooks.
package analytics_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
