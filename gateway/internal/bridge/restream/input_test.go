package restream

import (
	"bytes"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testledger"
)

// reorderingSource lets some packets overtake its tenth.
type reorderingSource struct {
	sfu.Source
	by, count int
	held      []byte
}

func (s *reorderingSource) Read(b []byte) (int, error) {
	s.count++
	switch s.count {
	case 10:
		n, _ := s.Source.Read(b) // the next call has the same error
		s.held = bytes.Clone(b[:n])
	case 10 + s.by:
		return copy(b, s.held), nil
	}
	return s.Source.Read(b)
}

func TestOnlyAContainerWaitsForReorderedAudio(t *testing.T) {
	withSchemes(t, func(s *studio, scheme string) {
		sound := audio("a")
		sound.reorderBy = 15
		s.publish("main", sound)
		p := newPipeline(&destination{protocol: s.pusher.protocols[scheme]})
		defer p.inputs.Close()
		p.inputs.open(s.t.Context(), sound.track, "")
		skipped := false
		for range 50 {
			skipped = (<-p.inputs.frames).gap || skipped
		}
		if want := scheme == "http"; skipped != want {
			s.t.Errorf("a packet that is 300 ms late was skipped: got %t, want %t", skipped, want)
		}
	})
}

func TestAudioBeginsWithTheCachedKeyframe(t *testing.T) {
	inStudio(t, func(s *studio) {
		s.publish("main", &stream{tag: "a", gop: 50}, audio("a"))
		pass(400 * time.Millisecond)
		s.push("http", "")
		pass(time.Second)
		if picture, sound := s.wantTrack(true, "a")[0], s.wantTrack(false, "a")[0]; sound.captured-picture.captured >= frameTime {
			s.t.Errorf("got audio from %v, want it from %v", sound.captured, picture.captured)
		}
	})
}

// In an opening burst, all of the audio may be read before the first picture opens the connection.
func TestEarlyAudioKeepsItsTimes(t *testing.T) {
	inStudio(t, func(s *studio) {
		const packets, interval = 250, 20 * time.Millisecond
		sound := audio("a")
		sound.burst = packets * interval
		s.publish("main", sound)
		pass(time.Millisecond)
		p := newPipeline(&destination{protocol: s.pusher.protocols["rtmp"]})
		defer p.inputs.Close()
		p.inputs.Epoch, p.inputs.Audio.Backlog = time.Now().Add(-timelineStart), time.Second
		p.audio = p.inputs.open(s.t.Context(), sound.track, "")
		for range packets {
			s.must(p.receive(s.t.Context(), <-p.inputs.frames, p.now()))
		}
		if got, want := p.early.frames[packets-1].at-p.early.frames[0].at, (packets-1)*interval; got != want {
			s.t.Errorf("got %v from the first packet to the last, want %v", got, want)
		}
	})
}

func TestEarlyAudioIsCharged(t *testing.T) {
	inStudio(t, func(s *studio) {
		ledger := testledger.Start(s.t, 1<<30)
		p := newPipeline(&destination{muxed: true, remote: bridge.Remote{Account: ledger.OpenRoom(testRoom, memory.Queues)}})
		for range 3 * maxEarlyFrames {
			s.must(p.receiveAudio(frame{data: make([]byte, maxEarlySize)}, 0))
		}
		if got, want := ledger.Usage(0).Heap, int64(maxEarlyFrames*maxEarlySize); got < want || got > want*5/4 {
			s.t.Errorf("got %d bytes charged, want about %d", got, want)
		}
	})
}
