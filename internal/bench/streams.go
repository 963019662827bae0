package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Placeholders in the endpoints, which are replaced by numbers from 1.
const (
	roomPlaceholder      = "{room}"
	publisherPlaceholder = "{publisher}"
)

// streams returns the number of published streams.
func (c *Config) streams() int { return max(1, c.Rooms) * max(1, c.Call) }

// endpoint returns the URL of a stream, which counts from 0.
func (c *Config) endpoint(template string, stream int) string {
	each := max(1, c.Call)
	return strings.NewReplacer(roomPlaceholder, strconv.Itoa(stream/each+1), publisherPlaceholder, strconv.Itoa(stream%each+1)).Replace(template)
}

// steps returns the number of viewers of all streams in each step.
func (c *Config) steps() []int {
	switch {
	case c.WHEP == "":
		return []int{0}
	case c.Call > 0:
		return []int{(c.Call - 1) * c.streams()}
	}
	steps := make([]int, len(c.Viewers))
	for i, n := range c.Viewers {
		steps[i] = n * c.streams()
	}
	return steps
}

// validateStreams checks Rooms and Call. Viewers must be valid.
func (c *Config) validateStreams() error {
	switch {
	case c.Rooms < 0 || c.Rooms > maxStreams || c.Call > maxStreams || c.streams() > maxStreams:
		return fmt.Errorf("bench: --rooms and --call must give between 1 and %d streams", maxStreams)
	case c.Call < 0 || c.Call == 1:
		return errors.New("bench: --call must be 2 participants or more")
	case c.Call > 0 && c.FindLimit:
		return errors.New("bench: --find-limit adds viewers, which --call does not have")
	}
	for _, endpoint := range []string{c.WHIP, c.WHEP} {
		switch {
		case endpoint == "":
		case c.Rooms > 1 && !strings.Contains(endpoint, roomPlaceholder):
			return fmt.Errorf("bench: --rooms needs %s in each endpoint, but %q lacks it", roomPlaceholder, endpoint)
		case c.Call > 0 && !strings.Contains(endpoint, publisherPlaceholder):
			return fmt.Errorf("bench: --call needs %s in each endpoint, but %q lacks it", publisherPlaceholder, endpoint)
		}
	}
	for _, n := range c.steps() {
		if n > maxViewers {
			return fmt.Errorf("bench: all streams together have %d viewers; the limit is %d", n, maxViewers)
		}
	}
	return nil
}

// publishers holds the publishers of a run and what they share.
type publishers struct {
	lost     chan struct{} // closed when any of them has lost its connection
	lostOnce sync.Once

	mu   sync.Mutex // guards the fields below; all changes only in start
	all  []*publisher
	late *histogram // delay of frames against their schedule
}

// maxPublishing limits the publishers that connect or leave at once.
const maxPublishing = 8

// start connects a publisher for each stream, and stops at the first error.
func (ps *publishers) start(ctx context.Context, c *Config, j *joiner) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	ps.lost, ps.late = make(chan struct{}), new(histogram)
	concurrently(c.streams(), maxPublishing, func(stream int) {
		if ctx.Err() != nil {
			return
		}
		opCtx, cancel := context.WithTimeout(ctx, c.JoinTimeout)
		defer cancel()
		p, err := publish(opCtx, c, stream, ps, j)
		if err != nil {
			fail(err)
			return
		}
		ps.mu.Lock()
		defer ps.mu.Unlock()
		ps.all = append(ps.all, p)
	})
	return context.Cause(ctx)
}

func (ps *publishers) addDelay(d time.Duration) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.late.add(d)
}

// lateness returns the frame delays since the previous call.
func (ps *publishers) lateness() *histogram {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	h := ps.late
	ps.late = new(histogram)
	return h
}

// close closes all publishers and returns the first error.
func (ps *publishers) close(ctx context.Context) error {
	errs := make([]error, len(ps.all))
	concurrently(len(ps.all), maxPublishing, func(i int) { errs[i] = ps.all[i].close(ctx) })
	return cmp.Or(errs...)
}

// concurrently calls do for 0 to n-1, at most limit calls at a time, and waits for them.
func concurrently(n, limit int, do func(int)) {
	var all sync.WaitGroup
	slots := make(chan struct{}, limit)
	for i := range n {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			do(i)
		})
	}
	all.Wait()
}
