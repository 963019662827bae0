// Package media_test tests WHIP and WHEP sessions, layers, SRTP and TURN.
package media_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
