//go:build e2e && linux

// Package adapt_test tests how layers and bit rates follow the capacity of a link.
package adapt_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
