// Ticker measures how long the machine leaves an idle process waiting. It prints its process ID,
// and then answers each line of its input with the longest delay of a tick so far, in
// nanoseconds. It ends with its input.
package main

import (
	"bufio"
	"fmt"
	"os"
	"time"
)

const interval = 10 * time.Millisecond

func main() {
	requests := make(chan struct{})
	go func() {
		defer close(requests)
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			requests <- struct{}{}
		}
	}()
	var longest time.Duration
	due := time.Now().Add(interval)
	fmt.Println(os.Getpid())
	for {
		select {
		case <-time.After(time.Until(due)):
			now := time.Now()
			longest, due = max(longest, now.Sub(due)), now.Add(interval)
		case _, open := <-requests:
			if !open {
				return
			}
			fmt.Println(int64(max(longest, time.Since(due))))
		}
	}
}
