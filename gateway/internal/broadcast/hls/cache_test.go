package hls

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testledger"
)

func segment(n int) Request {
	return Request{room: "demo", generation: "g", file: "v0-" + strconv.Itoa(n) + ".m4s", msn: -1, part: -1}
}

func TestCacheStaysWithinItsLimit(t *testing.T) {
	const limit = 64 << 10
	c, random := newCache(limit, nil), rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		r, response := segment(random.IntN(50)), &Response{Body: make([]byte, random.IntN(limit/4))}
		c.put(r, response, mediaLifetime)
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
	c.put(segment(99), &Response{Body: make([]byte, limit)}, mediaLifetime)
	if c.get(segment(99)) != nil || c.bytes() != before {
		t.Error("a response above the limit was stored or evicted others")
	}
}

func TestCacheEvictsTheOldest(t *testing.T) {
	c := newCache(3*entryOverhead, nil)
	for n := range 4 {
		c.put(segment(n), &Response{}, mediaLifetime)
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
			c := newCache(1<<20, nil)
			c.put(r, &Response{}, r.lifetime())
			time.Sleep(lifetime - 1)
			c.expire()
			if c.get(r) == nil {
				t.Errorf("%+v expired before %v", r, lifetime)
			}
			time.Sleep(time.Nanosecond)
			if c.get(r) != nil {
				t.Errorf("%+v is served after %v", r, lifetime)
			}
			c.expire()
			if c.bytes() != 0 {
				t.Errorf("%+v: %d bytes are left, want 0", r, c.bytes())
			}
		}
	})
}

func TestCacheGivesWayByRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 1 << 20
		ledger := testledger.Start(t, 1<<30)
		c, other, sent := newCache(64<<20, ledger), segment(0), &Response{Body: make([]byte, size)}
		other.room = "other"
		c.put(other, &Response{Body: make([]byte, size)}, mediaLifetime)
		c.put(segment(0), sent, mediaLifetime)
		c.put(segment(1), &Response{Body: make([]byte, size)}, mediaLifetime)
		ended, release := c.pin("demo", sent)
		want := func(when string, files int64) {
			t.Helper()
			if got := ledger.Usage(0).Bytes["hls"]; got != files*(size+entryOverhead) || c.get(other) == nil {
				t.Errorf("%s: got %d bytes, want %d files including the other room's", when, got, files)
			}
		}
		want("with enough memory", 3)

		testledger.MakeShort(t, ledger, "demo")
		time.Sleep(2 * minCached)
		want("when memory is short", 2)
		if c.get(segment(0)) != sent || ended.Err() != nil {
			t.Error("a response that is being sent was dropped")
		}

		testledger.Fill(t, ledger, "demo")
		synctest.Wait()
		want("until the transfer has stopped", 2)
		if c.get(segment(0)) != nil || ended.Err() == nil {
			t.Error("the room keeps its files when memory is used up")
		}
		release()
		want("afterwards", 1)
	})
}

func TestStalledDownloadIsChargedAndCutOff(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		const size = 16 << 20 // more than the network buffers
		ledger := testledger.Start(t, 1<<30)
		s, written := &Service{cache: newCache(0, ledger)}, make(chan error, 1)
		server := sim.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			response := &Response{Body: make([]byte, size)}
			done := s.Sending(w, "demo", response)
			var err error
			for piece := range slices.Chunk(response.Body, 1<<20) { // the network accepts a write whole
				_, err = w.Write(piece)
			}
			done()
			written <- err
		}))
		defer server.Close()
		resp, err := sim.Client(t).Get(server.URL)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if got := ledger.Usage(0).Bytes["hls"]; got < size {
			t.Errorf("got %d bytes charged while %d are being sent", got, size)
		}
		testledger.Fill(t, ledger, "demo")
		if err := <-written; err == nil || ledger.Usage(0).Bytes["hls"] != 0 {
			t.Errorf("got %v and %v, want a failed write and nothing for HLS", err, ledger.Usage(0).Bytes)
		}
	})
}
