//go:build e2e

package packager

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
)

func TestH264VariantKeepsItsCodecWithoutRungs(t *testing.T) {
	for _, cause := range []transcode.Reason{transcode.NotNeeded, transcode.TooLarge, transcode.NoCapacity, transcode.Failed} {
		t.Run(string(cause), func(t *testing.T) {
			inStudio(t, func(t *testing.T, s *studio) {
				p, service := s.announceBoth(), s.transcoder()
				p.audio("a")
				c := &camera{stream: &stream{track: p.vp9()}}
				c.width.Store(320)
				p.wg.Go(func() { c.transcode(p, service) })
				s.start()
				if cause == transcode.NotNeeded {
					c.width.Store(tiny)
				} else {
					service.fail(cause)
				}
				s.run(maxStartup + 5*time.Second)
				s.checkShows("source", "vp9")
				s.checkShows("t160", "")
				c.width.Store(320)
				service.fail("")
				s.run(3 * time.Second)
				for _, name := range []string{"t160", "t80"} {
					s.checkShows(name, name)
					if len(s.of(name).tagged("vp9")) > 0 {
						t.Errorf("%s has shown VP9", name)
					}
				}
			})
		})
	}
}
