package ingest

import (
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/bridge"
)

// connectionSize estimates the bytes of an encoder on its entry node, besides those that its
// Reader reports: goroutines, timers and the channels of a smoother or forwarder.
const connectionSize = 32 << 10

// meteredReader is a reader with the account for its incomplete and waiting frames.
type meteredReader struct {
	bridge.Reader
	account *memory.Account
}

// meter returns a reader that charges a part of the account.
func meter(r bridge.Reader, owner *memory.Account) meteredReader {
	a := owner.Part(memory.Frames)
	if metered, ok := r.(bridge.Metered); ok {
		metered.Meter(func(change int) { a.Add(int64(change)) })
	}
	return meteredReader{r, a}
}
