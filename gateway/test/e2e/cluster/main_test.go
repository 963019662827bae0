//go:build e2e && linux

// Package cluster_test tests routing, drains, regions and upgrades.
package cluster_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
