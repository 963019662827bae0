//go:build e2e

package dvr

import (
	"os"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
)

func BenchmarkColdPlaylistFromStore(b *testing.B) {
	server, cfg := storetest.Start(b), objectstore.DefaultConfig()
	cfg.URL, cfg.AccessKey, cfg.SecretKey = server.URL, server.AccessKey, server.SecretKey
	bucket, err := objectstore.Open(cfg)
	if err != nil {
		b.Fatal(err)
	}
	n := startNode(b, func(c *Config) { c.Store = bucket })
	room := n.createRoom("demo", day)
	n.stop()
	seed(b, n.writers.disk, seriesOf(room), broadcast, time.Now().Add(-12*time.Hour), 12*time.Hour)
	if err := n.uploader.uploadAll(b.Context()); err != nil {
		b.Fatal(err)
	}
	if err := os.RemoveAll(n.cfg.Dir); err != nil {
		b.Fatal(err)
	}
	n.start()
	benchmarkColdPlaylist(b, n, "demo")
}
