//go:build e2e && linux

// Package pages_test tests the admin page and the player.
package pages_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
