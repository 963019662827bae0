//go:build e2e

package dvr

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/simstore"
)

// storeReader is a node that only reads, so that the test decides when a chunk moves, and all
// other requests to the store are those of a View.
type storeReader struct {
	*testNode
	s3     *simstore.Server
	room   cluster.Room // it keeps 31 days
	logged bytes.Buffer
}

// withStoreReader runs a test in virtual time, from noon on.
func withStoreReader(t *testing.T, test func(*storeReader)) {
	t.Helper()
	n := &storeReader{s3: simstore.Start(t)}
	synctest.Test(t, func(t *testing.T) {
		beforeMidnight(12 * time.Hour)
		cfg := objectstore.DefaultConfig()
		cfg.URL, cfg.Region, cfg.AccessKey, cfg.SecretKey = n.s3.URL, "us-east-1", n.s3.AccessKey, n.s3.SecretKey
		bucket, err := objectstore.Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer bucket.Close()
		n.testNode = startNode(t)
		n.lister.store, n.fetcher.store, n.fetcher.log = bucket, bucket, slog.New(slog.NewTextHandler(&n.logged, nil))
		n.room = n.createRoom("demo", 31*day)
		test(n)
	})
}

// write stores video on the disk, and returns when it begins.
func (n *storeReader) write(s shape, age, length time.Duration) time.Time {
	start := time.Now().Add(-age)
	seed(n.t, n.lister.disk, seriesOf(n.room), s, start, length)
	return start
}

// move moves the chunks that begin before a time from the disk to the store.
func (n *storeReader) move(before time.Time) {
	d, ctx := n.lister.disk, n.t.Context()
	folders, err := d.folders()
	for _, f := range folders {
		chunks, listErr := d.list(ctx, f)
		err = errors.Join(err, listErr)
		for _, c := range chunks {
			if c.from >= millisOf(before) {
				break
			}
			for _, file := range []string{c.mediaName(), c.name()} {
				_, putErr := n.lister.store.Put(ctx, objectstore.Upload{Key: storeKey(f, file), File: d.path(f, file)})
				err = errors.Join(err, putErr)
			}
			err = errors.Join(err, d.remove(f.series, c))
		}
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

func isListing(r storetest.Request) bool { return r.Op == storetest.Other }

func TestE2EClipSurvivesFailedRequests(t *testing.T) {
	withStoreReader(t, func(n *storeReader) {
		start := n.write(shape{fps: 1, frameSize: 8 << 10, codec: frames.H264}, 2*time.Hour, time.Hour)
		_, want := n.clip(n.room, start, start.Add(time.Hour))
		n.move(time.Now())
		// One request in 50 fails. The first is the listing, an index and media in turn.
		for _, failing := range []int64{1, 5, 20, 35} {
			time.Sleep(indexLifetime)
			var requests atomic.Int64
			n.s3.Fail(func(storetest.Request) bool { return requests.Add(1)%50 == failing })
			if _, got := n.clip(n.room, start, start.Add(time.Hour)); !bytes.Equal(got, want) {
				n.t.Errorf("request %d failed: got %d bytes that differ from the %d without failures", failing, len(got), len(want))
			}
			if got := requests.Load(); got < failing || got > 55 {
				n.t.Errorf("got %d requests for 12 chunks of 5 MB, want %d to 55", got, failing)
			}
		}
	})
}

func TestE2EBrokenDownloadIsLogged(t *testing.T) {
	withStoreReader(t, func(n *storeReader) {
		start := n.write(small, time.Hour, time.Minute)
		n.move(time.Now())
		clip, err := n.view(n.room).Clip(n.t.Context(), Range{start, time.Now()})
		if err != nil {
			n.t.Fatal(err)
		}
		n.s3.Fail(simstore.Any)
		if err := clip.Write(io.Discard); !errors.Is(err, errStore) || !strings.Contains(n.logged.String(), "room=demo") {
			n.t.Errorf("got %v and the log %q, want %v and a warning", err, &n.logged, errStore)
		}
	})
}

func TestE2EUnlistedStoreShortensNothing(t *testing.T) {
	withStoreReader(t, func(n *storeReader) {
		start := n.write(small, time.Hour, 2*chunkLength)
		middle, end := start.Add(chunkLength), start.Add(2*chunkLength)
		n.move(middle)
		n.s3.Fail(isListing)
		if _, err := n.view(n.room).Clip(n.t.Context(), Range{start, end}); !errors.Is(err, errStore) {
			n.t.Errorf("got %v for a clip, want %v", err, errStore)
		}
		for _, r := range []Range{{}, {From: start}, {To: end}, {start, end}} {
			if _, _, err := n.view(n.room).Playlist(n.t.Context(), testStream.streamName(), "source.m3u8", r, 0); !errors.Is(err, errStore) {
				n.t.Errorf("got %v for the playlist of %v, want %v", err, r, errStore)
			}
		}
		n.wantPieces(n.room, n.playlist(n.room, "source", Range{middle, end}), small, 50, 100)

		// One listing succeeds, and serves while the following ones fail.
		for _, fails := range []func(storetest.Request) bool{nil, isListing, isListing} {
			n.s3.Fail(fails)
			time.Sleep(2 * listingLifetime)
			n.wantPieces(n.room, n.playlist(n.room, "source", Range{}), small, 0, 100)
		}
		if _, got, _ := n.view(n.room).Spans(n.t.Context(), Range{}); !slices.Equal(got, []string{storeName}) {
			n.t.Errorf("got %v unreachable, want the store", got)
		}
	})
}

// TestE2EMovedChunkStaysListed moves chunks after the store was listed. All of them are dated before
// the start of their series, as after a wrong clock.
func TestE2EMovedChunkStaysListed(t *testing.T) {
	withStoreReader(t, func(n *storeReader) {
		for age, wait := range map[time.Duration]time.Duration{time.Hour: openLifetime, 3 * day: listingLifetime} {
			n.spans(n.room)
			start := n.write(small, age, 2*chunkLength)
			n.move(start.Add(chunkLength))
			time.Sleep(wait)
			n.spans(n.room)
			n.wantPieces(n.room, n.playlist(n.room, "source", Range{From: start}), small, 0, 100)
		}
	})
}

// TestE2EChunkMovesUnderAnotherName lists a chunk, which then grows and moves before it is read.
func TestE2EChunkMovesUnderAnotherName(t *testing.T) {
	withStoreReader(t, func(n *storeReader) {
		start := n.write(small, time.Hour, 6*time.Minute)
		n.spans(n.room)
		if err := os.RemoveAll(n.lister.disk.path(folder{seriesOf(n.room), millisOf(start).day()}, "")); err != nil {
			n.t.Fatal(err)
		}
		n.write(small, time.Hour, 7*time.Minute)
		n.move(time.Now())
		if clip, _ := n.clip(n.room, start, start.Add(6*time.Minute)); clip.To.Sub(clip.From) != 6*time.Minute {
			n.t.Errorf("got a clip of %v, want 6 minutes", clip.To.Sub(clip.From))
		}
	})
}

func TestE2EOpenPlayerListsRarely(t *testing.T) {
	for name, days := range map[string]int{"new room": 0, "31 days stored": 31} {
		t.Run(name, func(t *testing.T) {
			withStoreReader(t, func(n *storeReader) {
				for i := range days {
					n.write(small, time.Duration(i)*day+time.Hour, pieceLength)
				}
				n.move(time.Now())
				var listings atomic.Int64
				n.s3.Fail(func(r storetest.Request) bool {
					if isListing(r) {
						listings.Add(1)
					}
					return false
				})
				listings.Store(-int64(days)) // each stored day has to be listed once
				spans := days
				for minute := range 150 {
					for poll := range 6 {
						if minute%5 == 1 && poll == 3 {
							n.write(small, time.Minute, pieceLength)
							n.move(time.Now())
							spans++
						}
						if got := len(n.spans(n.room)); got != spans {
							n.t.Fatalf("minute %d: got %d spans, want %d", minute, got, spans)
						}
						time.Sleep(10 * time.Second)
					}
					if got := listings.Swap(0); got > 3 {
						n.t.Fatalf("minute %d: got %d listings, want at most 3", minute, got)
					}
				}
			})
		})
	}
}
