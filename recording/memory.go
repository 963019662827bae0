package recording

import (
	"fmt"
	"math"

	"github.com/sluicemedia/sluice/internal/base/memory"
)

const (
	// maxFrames limits the size of the finisher's frame table at any frame rate. It is
	// about 17 hours of one camera.
	maxFrames = 5_000_000
	// frameMemory is what the finisher needs for each frame, in bytes.
	frameMemory = 100
)

// frameLimit returns the number of frames at which a recording is rotated. Finishing it then takes at
// most a quarter of the node's memory.
func (c *Config) frameLimit() int64 { return min(maxFrames, c.memoryLimit()/4/frameMemory) }

func (c *Config) memoryLimit() int64 {
	if c.Memory == nil {
		return math.MaxInt64
	}
	return c.Memory.ProcessLimit()
}

// frameMeter returns a finisher.Job.OnFrames that charges an account. It refuses a recording that would
// kill the node at every start, as one from a larger node can.
func (c *Config) frameMeter(account *memory.Account) func(count int) error {
	limit := c.memoryLimit()
	return func(count int) error {
		account.Add(int64(count) * frameMemory)
		if account.Size() > limit {
			return fmt.Errorf("the recording has too many frames for the node's %d MiB of memory; it is finished once the node has more", limit>>20)
		}
		return nil
	}
}
