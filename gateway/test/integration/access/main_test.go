//go:build e2e

// Package access_test tests tokens, grants, invites, revocations and waiting rooms.
package access_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
