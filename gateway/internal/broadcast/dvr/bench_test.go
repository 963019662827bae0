package dvr

import (
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/metrics"
	"testing"
	"time"
)

// broadcast has as many frames as a stream with 30 pictures a second and AAC.
var broadcast = shape{fps: 38, frameSize: 1, codec: small.codec}

func (n *testNode) clearCaches() {
	n.lister.cache.clear()
	n.lister.stored.clear()
	n.fetcher.indexes.clear()
	n.playlists.clear()
	n.timelines.clear()
}

// seedDays stores some days up to now. Only the last hour has files with content.
func seedDays(b *testing.B, d *disk, s series, days int) {
	b.Helper()
	lastHour := time.Now().Add(-time.Hour)
	seed(b, d, s, broadcast, lastHour, time.Hour)
	const perChunk = int(chunkLength / pieceLength)
	for i, from := 0, millisOf(lastHour.Add(-time.Duration(days)*day)); from < millisOf(lastHour); i, from = i+1, from.add(chunkLength) {
		c := chunk{chunkID: chunkID{from, stream{Public, "01"}}, first: i * perChunk, count: perChunk, last: from.add(chunkLength - pieceLength), to: from.add(chunkLength), keep: longestKeep, bytes: 1}
		mustWrite(b, d.path(c.folder(s), c.name()), nil)
		if err := os.Link(d.path(c.folder(s), c.name()), d.path(c.folder(s), c.mediaName())); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkDays compares a node that holds 3 days with one that holds 30. A start ends when the node
// could serve, and a seek with empty caches when it has the first piece.
func BenchmarkDays(b *testing.B) {
	for _, days := range []int{3, 30} {
		b.Run(fmt.Sprint("days=", days), func(b *testing.B) {
			n := startNode(b)
			room := n.createRoom("demo", 31*day)
			n.stop()
			seedDays(b, n.writers.disk, seriesOf(room), days)
			b.Run("start", func(b *testing.B) {
				for b.Loop() {
					n.start()
					b.StopTimer()
					n.stop()
					b.StartTimer()
				}
			})
			before := heapInUse()
			n.start()
			r := Range{From: time.Now().Add(-30 * time.Minute)}
			b.Run("seek", func(b *testing.B) {
				for b.Loop() {
					n.clearCaches()
					if _, err := n.view(room).Index(b.Context(), r); err != nil {
						b.Fatal(err)
					}
					n.file(room, pieceName.FindString(n.playlist(room, "source", r)))
				}
				b.ReportMetric(float64(heapInUse()-before)/1024, "heap-KiB")
			})
			b.Run("spans", func(b *testing.B) {
				for b.Loop() {
					n.clearCaches()
					n.spans(room)
				}
			})
			b.Run("cached-spans", func(b *testing.B) {
				for b.Loop() {
					n.spans(room)
				}
			})
			b.Run("spans-of-cached-days", func(b *testing.B) {
				for changed := room; b.Loop(); changed.Revision++ {
					n.spans(changed)
				}
			})
		})
	}
}

func BenchmarkColdPlaylist(b *testing.B) {
	n := startNode(b)
	room := n.createRoom("demo", day)
	seed(b, n.writers.disk, seriesOf(room), broadcast, time.Now().Add(-12*time.Hour), 12*time.Hour)
	benchmarkColdPlaylist(b, n, "demo")
}

func benchmarkColdPlaylist(b *testing.B, n *testNode, name string) {
	b.Helper()
	room, _ := n.node.Registry.Room(name)
	for b.Loop() {
		n.clearCaches()
		response, _, err := n.view(room).Playlist(b.Context(), testStream.streamName(), "source.m3u8", Range{}, 0)
		if err != nil || len(pieceName.FindAllIndex(response.Body, -1)) != 7200 {
			b.Fatal("want 7,200 pieces: ", err)
		}
		b.ReportMetric(float64(len(response.Gzip()))/1000, "gzip-kB")
	}
}

// BenchmarkLongClip reports by how much the heap grows during a clip of six hours, with its garbage.
func BenchmarkLongClip(b *testing.B) {
	n, start := startNode(b), time.Now().Add(-6*time.Hour)
	room := n.createRoom("demo", day)
	seed(b, n.writers.disk, seriesOf(room), broadcast, start, 6*time.Hour)
	before, peak, charged := heapInUse(), uint64(0), 0
	for b.Loop() {
		done := make(chan error)
		go func() {
			charged = 0
			view := n.View(room, Sight{Public: true}, func(size int) error { charged += size; return nil })
			clip, err := view.Clip(b.Context(), Range{start, start.Add(6 * time.Hour)})
			if err == nil {
				err = clip.Write(io.Discard)
			}
			done <- err
		}()
		for sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}; done != nil; {
			select {
			case err := <-done:
				if err != nil {
					b.Fatal(err)
				}
				done = nil
			case <-time.After(time.Millisecond):
				metrics.Read(sample)
				peak = max(peak, sample[0].Value.Uint64())
			}
		}
		runtime.GC()
	}
	b.ReportMetric(float64(int64(peak)-before)/(1<<20), "peak-MiB")
	b.ReportMetric(float64(charged)/(1<<20), "charged-MiB")
}
