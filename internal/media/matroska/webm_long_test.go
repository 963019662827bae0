//go:build e2e && long

package matroska

import (
	"testing"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

func TestE2EWebMOtherCodecs(t *testing.T) { checkWebM(t, frames.VP9, frames.AV1) }
