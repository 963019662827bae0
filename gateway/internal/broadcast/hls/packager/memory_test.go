package packager

import (
	"errors"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/test/testledger"
)

func TestPackagerGivesWayInSteps(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		ledger := testledger.Start(t, testledger.Small)
		s.cfg.Memory = ledger
		s.onAir(&stream{tag: "v", gop: 25})
		s.start()
		s.run(20 * time.Second)
		stored := func() int {
			s.window.mu.RLock()
			defer s.window.mu.RUnlock()
			return s.window.bytes
		}
		playlist := func() string {
			b, err := s.packager.Playlist(t.Context(), "source.m3u8", -1, -1)
			if err != nil {
				t.Fatal(err)
			}
			s.check("source.m3u8", b)
			return string(b)
		}
		whole := stored()
		if got := s.window.account.Size(); got < int64(baseMemory+whole) {
			t.Errorf("got %d bytes charged for a window of %d", got, whole)
		}

		testledger.MakeShort(t, ledger, testRoom)
		s.run(3 * time.Second)
		if got := stored(); got > whole/4 || !strings.Contains(playlist(), "#EXT-X-GAP") || s.packager.Ended() {
			t.Errorf("got %d of %d bytes, want a live stream whose older segments are gaps", got, whole)
		}
		s.window.mu.RLock()
		for _, r := range s.window.renditions {
			if !r.playable(s.window.holdBack) {
				t.Errorf("a new player cannot start %s", r.Name)
			}
		}
		s.window.mu.RUnlock()
		if _, err := Start(s.cfg); !errors.Is(err, memory.ErrShort) {
			t.Errorf("got %v for another packager, want %v", err, memory.ErrShort)
		}

		testledger.Fill(t, ledger, testRoom)
		synctest.Wait()
		if got := stored(); got > 0 || !strings.HasSuffix(playlist(), "#EXT-X-ENDLIST\n") {
			t.Errorf("got %d bytes, want an ended stream without media", got)
		}
		s.packager.Close()
		if u := ledger.Usage(0); u.Bytes["hls"]+u.Bytes["queues"] != 0 {
			t.Errorf("got %v after Close, want nothing for HLS", u.Bytes)
		}
	})
}

// An ended stream is still served for a while, but the frames that waited in its pipeline are no longer charged.
func TestEndedPackagerReleasesItsPipeline(t *testing.T) {
	inStudio(t, func(t *testing.T, s *studio) {
		ledger := testledger.Start(t, testledger.Small)
		s.cfg.Memory = ledger
		s.onAir(&stream{tag: "v", gop: 25})
		s.start()
		// Only the pipeline refers to this part of the configuration.
		held := weak.Make(s.cfg.Silence)
		s.cfg.Silence = nil
		s.run(time.Second)
		runtime.GC()
		if held.Value() == nil {
			t.Fatal("the running pipeline does not hold the value that the test watches")
		}

		testledger.Fill(t, ledger, testRoom)
		synctest.Wait()
		runtime.GC()
		if ended, isHeld := s.packager.Ended(), held.Value() != nil; !ended || isHeld {
			t.Errorf("got ended %v and the pipeline in memory %v, want true and false", ended, isHeld)
		}
	})
}
