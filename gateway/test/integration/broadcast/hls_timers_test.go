//go:build e2e

package broadcast_test

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestHLSLongReload blocks for longer than the server's write timeout of 15 s.
func TestHLSLongReload(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, fixture.HLSWithoutFFmpeg)
		nodes[0].CreateRoom(t, "", `{"name":"demo","hls":true}`)
		video := fixture.HLSVideo()
		video.Edit = func(at time.Duration, f *recordingtest.Frame) { // a keyframe every 9 s
			if f.N == 0 && at/time.Second%9 != 0 {
				f.Data = video.Clip.Frames[1]
			}
		}
		fixture.HLSPublish(t, nodes[0], "demo", "", video)
		p := fixture.HLSOpen(t, nodes[0])
		p = fixture.HLSParse(p.Path, fixture.HLSGet(t, nodes[0], "", p.Reload(p.MSN+1, 0)).Body) // a segment has just begun
		var reloads sync.WaitGroup
		for _, n := range nodes {
			for _, version := range []fixture.HTTPVersion{fixture.HTTP1, fixture.HTTP2} {
				reloads.Go(func() {
					began := time.Now()
					status, body := fixture.Get(t, version.Client(t), fmt.Sprintf("%s%s?_HLS_msn=%d", n.URL(), p.Path, p.MSN+1))
					if took := time.Since(began); status != http.StatusOK || took < 15*time.Second {
						t.Errorf("%s: got %d %.200s after %v, want 200 after about 18 s", n.Name(), status, body, took)
					}
				})
			}
		}
		reloads.Wait()
	})
}

func TestHLSStopsAMinuteAfterTheLastRequest(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.HLSWithoutFFmpeg)
		n.CreateRoom(t, "", `{"name":"demo","hls":true}`)
		fixture.HLSPublish(t, n, "demo", "", fixture.HLSVideo())
		fixture.HLSGet(t, n, "", fixture.HLSOpen(t, n).Segments[0])
		time.Sleep(55 * time.Second)
		n.WantMetrics(t, "sluice_hls_packagers 1")
		time.Sleep(7 * time.Second)
		n.WantMetrics(t, "sluice_hls_packagers 0", "sluice_hls_cache_bytes 0")
	})
}
