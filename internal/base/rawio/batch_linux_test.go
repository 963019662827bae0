package rawio

import (
	"io"
	"testing"
	"time"
)

func TestBatchLosesNothing(t *testing.T) {
	for name, test := range map[string]struct {
		wait   time.Duration
		size   int
		closes bool
	}{
		"the time passes":   {20 * time.Millisecond, 1, false},
		"the batch is full": {time.Hour, batchSize, false},
		"the stream ends":   {time.Hour, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			client, server := connect(t)
			Batcher(server)(test.wait)
			go func() {
				_, _ = client.Write(make([]byte, test.size))
				if test.closes {
					_ = client.Close()
				}
			}()
			if _, err := io.ReadFull(Reader(server), make([]byte, 1)); err != nil {
				t.Error(err)
			}
		})
	}
}
