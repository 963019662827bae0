//go:build e2e && linux

// Package failover_test tests clusters whose nodes are killed, frozen, partitioned or lose their disk.
package failover_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
