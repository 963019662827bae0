package restream

import "github.com/sluicemedia/sluice/internal/base/memory"

const (
	// Limits of earlyAudio: about ten seconds, and the bytes of a frame.
	maxEarlyFrames, maxEarlySize = 512, 2 << 10
	// frameOverhead is the memory that a waiting frame uses besides its data.
	frameOverhead = 160
)

// earlyAudio is the last audio before the first picture. The end of that picture is found late at a
// low frame rate, and in a burst the audio may be read first.
type earlyAudio struct {
	frames  []frame
	account *memory.Account
}

func (e *earlyAudio) push(f frame) {
	if len(f.data) > maxEarlySize {
		return
	}
	if len(e.frames) == maxEarlyFrames {
		e.account.Add(-int64(len(e.frames[0].data) + frameOverhead))
		e.frames[0] = frame{}
		e.frames = e.frames[1:]
	}
	f.backlog = true
	e.frames = append(e.frames, f)
	e.account.Add(int64(len(f.data) + frameOverhead))
}

// close drops the frames. It may be called again.
func (e *earlyAudio) close() {
	e.frames = nil
	e.account.Close()
}
