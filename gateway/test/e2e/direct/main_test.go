//go:build e2e && linux

// Package direct_test tests peer-to-peer calls, and their moves to and from the node.
package direct_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
