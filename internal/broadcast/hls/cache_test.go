package hls

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func segment(n int) Request {
	return Request{room: "demo", generation: "g", file: "v0-" + strconv.Itoa(n) + ".m4s", msn: -1, part: -1}
}

func TestCacheStaysWithinItsLimit(t *testing.T) {
	const limit = 64 << 10
	c, random := newCache(limit), rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		r, response := segment(random.IntN(50)), &Response{Body: make([]byte, random.IntN(limit/4))}
		c.put(r, response)
		if c.get(r) != response {
			t.Fatal("the newest response is not in the cache")
		}
		var held int64
		for _, element := range c.entries {
			held += entryOf(element).size()
		}
		if held != c.bytes() || held > limit || len(c.entries) != c.order.Len() {
			t.Fatalf("holds %d bytes and counts %d, want equal and at most %d", held, c.bytes(), limit)
		}
	}
	before := c.bytes()
	if c.put(segment(99), &Response{Body: make([]byte, limit)}); c.get(segment(99)) != nil || c.bytes() != before {
		t.Error("a response above the limit was stored or evicted others")
	}
}

func TestCacheEvictsTheOldest(t *testing.T) {
	c := newCache(3 * entryOverhead)
	for n := range 4 {
		c.put(segment(n), &Response{})
	}
	for n, want := range []bool{false, true, true, true} {
		if got := c.get(segment(n)) != nil; got != want {
			t.Errorf("segment %d: got cached %t, want %t", n, got, want)
		}
	}
}

func TestCacheExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for r, lifetime := range map[Request]time.Duration{
			segment(1):                           time.Minute,
			{file: "v0.m3u8", msn: 7, part: 1}:   time.Second,
			{file: "v0.m3u8", msn: -1, part: -1}: 100 * time.Millisecond,
		} {
			c := newCache(1 << 20)
			c.put(r, &Response{})
			time.Sleep(lifetime - 1)
			if c.expire(); c.get(r) == nil {
				t.Errorf("%+v expired before %v", r, lifetime)
			}
			time.Sleep(time.Nanosecond)
			if c.get(r) != nil {
				t.Errorf("%+v is served after %v", r, lifetime)
			}
			if c.expire(); c.bytes() != 0 {
				t.Errorf("%+v: %d bytes are left, want 0", r, c.bytes())
			}
		}
	})
}
