//go:build e2e && linux

// Package links_test plays a plain WHEP page over bad links, in Chromium and Firefox.
// Package internal/test/links covers many more links in virtual time.
package links_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
