package webhook

import (
	"context"
	"encoding/base64"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// scripted runs an endpoint on synctest's clock, with do in place of HTTP requests.
func scripted(t *testing.T, cfg Config, do func(job) outcome) (e *endpoint, tries func() []time.Duration, deadLetters func() []uint64) {
	t.Helper()
	start := time.Now()
	var mu sync.Mutex
	var at []time.Duration
	var dead []uint64
	e = newEndpoint("http://example.com", &cfg)
	e.do = func(_ context.Context, _ *endpoint, j job) outcome {
		mu.Lock()
		at = append(at, time.Since(start))
		mu.Unlock()
		return do(j)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		e.run(ctx, func(_ *endpoint, k key, o outcome, _ int) {
			mu.Lock()
			defer mu.Unlock()
			if o.kind != delivered {
				dead = append(dead, k.seq)
			}
		})
	})
	t.Cleanup(func() { cancel(); running.Wait() })
	return e, func() []time.Duration { mu.Lock(); defer mu.Unlock(); return slices.Clone(at) },
		func() []uint64 { mu.Lock(); defer mu.Unlock(); return slices.Clone(dead) }
}

// checkDoubling checks that the delays double from MinWait to MaxWait, each within the
// upper half of its nominal value.
func checkDoubling(t *testing.T, cfg Config, at []time.Duration) {
	t.Helper()
	for i := 1; i < len(at); i++ {
		limit := min(cfg.MaxWait, cfg.MinWait<<(i-1))
		if gap := at[i] - at[i-1]; gap < limit/2 || gap > limit {
			t.Errorf("attempt %d came %v after the previous one, want %v to %v", i+1, gap, limit/2, limit)
		}
	}
}

func TestBackoffOfUnavailableReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		var recovered atomic.Bool
		e, tries, deadLetters := scripted(t, cfg, func(job) outcome {
			if recovered.Load() {
				return outcome{kind: delivered}
			}
			return outcome{kind: unavailable, class: classUnreachable}
		})
		e.add([]key{{1, "a"}}, time.Now())
		time.Sleep(3 * time.Hour)
		synctest.Wait()
		at := tries()
		// Ten doublings take at most 17 minutes. After that there is an attempt every 5
		// to 10 minutes.
		if len(at) < 10+16 || len(at) > 12+34 {
			t.Errorf("got %d attempts in three hours, want 26 to 46", len(at))
		}
		checkDoubling(t, cfg, at[:12])
		// Events added meanwhile wait as well.
		e.add([]key{{2, "b"}, {3, "a"}}, time.Now())
		synctest.Wait()
		if n := len(tries()); n != len(at) {
			t.Errorf("got %d more attempts for new events, want 0", n-len(at))
		}
		recovered.Store(true)
		time.Sleep(cfg.MaxWait)
		synctest.Wait()
		if e.status().Sent != 3 || len(e.rooms) != 0 || len(deadLetters()) != 0 {
			t.Errorf("got %d sent, %d pending rooms and dead letters %v, want 3, 0 and none", e.status().Sent, len(e.rooms), deadLetters())
		}
		// A success resets the backoff.
		recovered.Store(false)
		start := len(tries())
		e.add([]key{{4, "a"}}, time.Now())
		time.Sleep(cfg.MinWait * 2)
		synctest.Wait()
		if at := tries()[start:]; len(at) < 2 || at[1]-at[0] > cfg.MinWait {
			t.Errorf("after a success the attempts were at %v", at)
		}
	})
}

func TestBackoffOfRejectedEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		e, tries, deadLetters := scripted(t, cfg, func(j job) outcome {
			if j.key.room == "failing" && j.key.seq == 1 {
				return outcome{kind: rejected, class: classServer}
			}
			return outcome{kind: delivered}
		})
		e.add([]key{{1, "failing"}}, time.Now())
		time.Sleep(10 * time.Second)
		e.add([]key{{2, "healthy"}, {3, "failing"}}, time.Now())
		synctest.Wait()
		if e.status().Sent != 1 || e.status().State != StateWell {
			t.Errorf("got %+v: the other room must continue", e.status())
		}
		time.Sleep(3 * time.Hour)
		synctest.Wait()
		if got := deadLetters(); len(got) != 1 || got[0] != 1 || e.status().Sent != 2 {
			t.Errorf("got dead letters %v and %d sent, want [1] and 2", got, e.status().Sent)
		}
		if n := len(tries()); n != cfg.Tries+2 {
			t.Errorf("%d requests, want %d", n, cfg.Tries+2)
		}
		if last := tries()[len(tries())-1]; last < 45*time.Minute || last > 2*time.Hour {
			t.Errorf("the event became a dead letter after %v, want 45m to 2h", last)
		}
	})
}

// A timeout while other events succeed does not mark the receiver as unavailable.
func TestEventSpecificTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		e, _, _ := scripted(t, cfg, func(j job) outcome {
			if j.key.room == "slow" {
				time.Sleep(cfg.Timeout)
				return outcome{kind: unavailable, class: classTimeout}
			}
			time.Sleep(time.Second)
			return outcome{kind: delivered}
		})
		var keys []key
		for n := range uint64(100) {
			keys = append(keys, key{n + 1, "a"})
		}
		e.add(append([]key{{1000, "slow"}}, keys...), time.Now())
		time.Sleep(100*time.Second + time.Millisecond)
		synctest.Wait()
		if s := e.status(); s.Sent != 100 || s.State != StateWell || s.Failed[classTimeout] < 3 {
			t.Errorf("got %+v: the other room must not wait", s)
		}
	})
}

// Retry-After on a rejection delays the event's room.
func TestRetryAfterOnRejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, tries, _ := scripted(t, DefaultConfig(), func(job) outcome {
			return outcome{kind: rejected, class: classServer, wait: 5 * time.Minute}
		})
		e.add([]key{{1, "a"}}, time.Now())
		time.Sleep(9 * time.Minute)
		synctest.Wait()
		if at := tries(); len(at) != 2 || at[1]-at[0] != 5*time.Minute {
			t.Errorf("got attempts at %v, want two, 5m apart", at)
		}
	})
}

func TestBackoffJitter(t *testing.T) {
	cfg := DefaultConfig()
	seen := map[time.Duration]bool{}
	for range 100 {
		seen[retry.Backoff(cfg.MinWait, cfg.MaxWait, 5)] = true
	}
	if len(seen) < 50 {
		t.Errorf("got %d distinct delays in 100, want at least 50", len(seen))
	}
	for _, failures := range []int{1, 2, 10, 11, 40, 41, 64, 1000} {
		if wait := retry.Backoff(cfg.MinWait, cfg.MaxWait, failures); wait < cfg.MinWait/2 || wait > cfg.MaxWait {
			t.Errorf("%d failures: %v", failures, wait)
		}
	}
}

// TestQueueModel compares the queue of an endpoint with a plain list, over
// random arrivals, removals and outcomes.
func TestQueueModel(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Workers, cfg.Tries = 3, 2
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 1))
		e := newEndpoint("http://example.com", &cfg)
		model := map[string][]uint64{} // pending events, in order
		inFlight := map[string]job{}
		now, seq := time.Now(), uint64(0)
		for range 300 {
			now = now.Add(time.Duration(random.IntN(2000)) * time.Millisecond)
			room := string(rune('a' + random.IntN(4)))
			switch action := random.IntN(5); action {
			case 0:
				seq++
				e.add([]key{{seq, room}, {seq, room}}, now) // duplicates are ignored
				model[room] = append(model[room], seq)
			case 1: // dropped by the writer
				if waits := model[room]; len(waits) > 0 {
					k := key{waits[random.IntN(len(waits))], room}
					e.drop([]key{k})
					if inFlight[room].key != k {
						model[room] = slices.DeleteFunc(waits, func(s uint64) bool { return s == k.seq })
					}
				}
			case 2, 3:
				j, wait, ok := e.next(now)
				if !ok {
					if wait <= 0 {
						t.Fatalf("seed %d: nothing to do and no wait", seed)
					}
					continue
				}
				if _, twice := inFlight[j.key.room]; twice || len(inFlight) >= cfg.Workers || model[j.key.room][0] != j.key.seq {
					t.Fatalf("seed %d: next returned %v with %v pending and %v in flight", seed, j.key, model[j.key.room], inFlight)
				}
				inFlight[j.key.room] = j
			case 4:
				j, is := inFlight[room]
				if !is {
					continue
				}
				delete(inFlight, room)
				if over, _ := e.finish(j, outcome{kind: outcomeKind(random.IntN(4))}, now); over {
					model[room] = slices.DeleteFunc(model[room], func(s uint64) bool { return s == j.key.seq })
				}
			}
			checkModel(t, seed, e, model, len(inFlight))
		}
	}
}

func checkModel(t *testing.T, seed uint64, e *endpoint, model map[string][]uint64, inFlight int) {
	t.Helper()
	waiting := 0
	for room, want := range model {
		var got []uint64
		if q := e.rooms[room]; q != nil {
			waiting++
			got = q.seqs
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: %s has %v, want %v", seed, room, got, want)
		}
	}
	if len(e.idle)+inFlight != waiting || e.inFlight != inFlight {
		t.Fatalf("seed %d: %d idle and %d in flight of %d rooms", seed, len(e.idle), e.inFlight, waiting)
	}
}

// FuzzSecrets checks that parsed secrets are within the limits and that errors do not
// quote the input.
func FuzzSecrets(f *testing.F) {
	good := "whsec_" + base64.StdEncoding.EncodeToString(make([]byte, 32))
	for _, text := range []string{"", "# none\n\n", good, " " + good + "\r\n" + good, "whsec_c2hvcnQ=", "hidden-text", strings.Repeat("x", 9000), strings.Repeat(good+"\n", 17)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		secrets, err := ParseSecrets(strings.NewReader(text))
		if (err == nil) != (len(secrets) > 0) || len(secrets) > maxSecrets {
			t.Errorf("%d secrets, %v", len(secrets), err)
		}
		for _, s := range secrets {
			if len(s) < minSecret || len(s) > maxSecret || !strings.Contains(strings.ReplaceAll(text, "\x00", ""), base64.StdEncoding.EncodeToString(s)[:20]) {
				t.Errorf("got a secret of %d bytes that is not in the text", len(s))
			}
		}
		if err != nil && strings.Contains(err.Error(), "hidden") {
			t.Errorf("%v repeats what is in the file", err)
		}
	})
}

// TestSanitize checks that untrusted text is escaped and truncated.
func TestSanitize(t *testing.T) {
	for _, text := range []string{"", "plain", "two\nlines \x00\xff", strings.Repeat("ü", 500)} {
		got := sanitize(text)
		if len(got) > maxFailure || strings.ContainsAny(got, "\n\x00") || strings.ToValidUTF8(got, "?") != got {
			t.Errorf("%q became %q", text, got)
		}
	}
}
