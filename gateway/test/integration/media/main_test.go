// Package media_test tests WHIP and WHEP sessions, layers, SRTP and TURN.
//
// The tests that send media over real sockets are not parallel. A test in virtual time never
// waits, so it would take the processor from them.
package media_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
