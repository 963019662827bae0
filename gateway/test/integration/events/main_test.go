//go:build e2e

// Package events_test tests event streams, webhooks and analytics exports.
package events_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
