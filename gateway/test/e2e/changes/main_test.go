//go:build e2e && linux

// Package changes_test tests changes during a broadcast: cuts, backups, codecs, moves and churn.
package changes_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
