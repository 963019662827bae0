//go:build e2e && linux

// Package client_test tests the browser client's player and publisher on other origins than the node's.
package client_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
