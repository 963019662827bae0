package realtime

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"time"
)

const (
	// tickerVariable makes a test binary run as the ticker of a Machine. Building a program for
	// that would delay the test by seconds.
	tickerVariable = "SLUICE_TEST_TICKER"
	tickInterval   = 10 * time.Millisecond
)

func init() { //nolint:gochecknoinits // it must come before the TestMain of any package
	if _, isTicker := os.LookupEnv(tickerVariable); isTicker {
		tick(os.Stdin, os.Stdout)
		os.Exit(0)
	}
}

// tick measures how long the machine leaves an idle process waiting. It writes a first line when it
// has started, and then answers each line of input with the longest delay of a tick so far, in
// nanoseconds. It returns at the end of the input.
func tick(input io.Reader, output io.Writer) {
	requests := make(chan struct{})
	go func() {
		defer close(requests)
		for lines := bufio.NewScanner(input); lines.Scan(); {
			requests <- struct{}{}
		}
	}()
	var longest time.Duration
	due := time.Now().Add(tickInterval)
	_, _ = fmt.Fprintln(output) // a Machine reports a missing line
	for {
		select {
		case <-time.After(time.Until(due)):
			now := time.Now()
			longest, due = max(longest, now.Sub(due)), now.Add(tickInterval)
		case _, open := <-requests:
			if !open {
				return
			}
			_, _ = fmt.Fprintln(output, int64(max(longest, time.Since(due))))
		}
	}
}
