//go:build e2e && linux

// Package network_test tests NAT, firewalls, loss and full links.
package network_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
