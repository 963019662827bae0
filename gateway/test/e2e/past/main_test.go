//go:build e2e && linux

// Package past_test tests the stored past of rooms with the binary, ffmpeg and failing disks.
package past_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
