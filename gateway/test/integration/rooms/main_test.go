//go:build e2e

// Package rooms_test tests changes of rooms and publications, also concurrent ones.
package rooms_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
