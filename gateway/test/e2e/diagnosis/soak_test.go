//go:build e2e && long && linux

package diagnosis_test

import (
	"testing"
	"time"
)

func TestE2ESoakHealthyMinute(t *testing.T) {
	for _, p := range commonPublishers() {
		t.Run(p.name, func(t *testing.T) { p.playsWithoutCause(t, time.Minute) })
	}
}
