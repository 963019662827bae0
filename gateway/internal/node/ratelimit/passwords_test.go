package ratelimit

import (
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitingAttemptsBeginInOrder(t *testing.T) {
	for name, rooms := range map[string]int{"one room": 1, "the rooms of a school": 100} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, from := NewPasswords(), subnetOf("192.0.2.1:1000")
				const attempts = 300
				began := make(chan int, attempts)
				var clients sync.WaitGroup
				for i := range attempts {
					clients.Go(func() {
						finish, err := p.Begin(t.Context(), from, strconv.Itoa(i%rooms))
						if err != nil {
							t.Errorf("attempt %d with a correct password: %v", i, err)
							return
						}
						began <- i
						time.Sleep(50 * time.Millisecond)
						finish(true)
					})
					time.Sleep(time.Microsecond)
				}
				clients.Wait()
				var order []int
				for range len(began) {
					order = append(order, <-began)
				}
				if !slices.IsSorted(order) {
					t.Errorf("got the order %v, want that of arrival", order)
				}
			})
		})
	}
}
