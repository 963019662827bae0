package kafka

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// responseGate keeps a client from handling responses while mu is locked. Despite manual flushing,
// a sender that is still running from the last flush may send the first records of a batch at once.
// If they were refused before the rest is buffered, the rest would overtake them.
type responseGate struct{ mu sync.Mutex }

// OnBrokerRead implements kgo.HookBrokerRead.
func (g *responseGate) OnBrokerRead(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
}
