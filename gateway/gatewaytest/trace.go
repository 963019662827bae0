package gatewaytest

import (
	"math/rand/v2"
	"time"
)

// Stretch is an impairment with a duration.
type Stretch struct {
	Impairment
	Lasts time.Duration
}

// Narrow returns a link with the given rate, including IP headers, and a delay of 25 ms
// each way.
func Narrow(kbps int) Impairment {
	return Impairment{Rate: kbps * 1000, Overhead: 28, Delay: 25 * time.Millisecond}
}

// BadLink returns a random one-minute trace: a round trip of 0 to 150 ms and, for each
// 20 s, a rate of 0.2 to 2 Mbit/s and a loss of 0 to 20 %.
func BadLink(seed uint64) (trace []Stretch) {
	random := rand.New(rand.NewPCG(seed, 9))
	delay := time.Duration(random.IntN(76)) * time.Millisecond
	for range 3 {
		i := Narrow(200 + random.IntN(1801))
		i.Delay, i.Loss = delay, random.Float64()/5
		trace = append(trace, Stretch{i, 20 * time.Second})
	}
	return trace
}
