package bench

import "time"

// DefaultConfig returns a configuration for 10 viewers of a 2.5 Mbit/s stream.
func DefaultConfig() Config {
	return Config{
		Viewers: []int{10}, Duration: 20 * time.Second, Settle: 3 * time.Second,
		Bitrate: 2_500_000, SRTP: []string{"cm", "gcm256", "gcm128"},
		Sample: 10, Parallel: 64, JoinTimeout: 20 * time.Second,
		ServerCore: -1, MaxLatency: 250 * time.Millisecond,
	}
}
