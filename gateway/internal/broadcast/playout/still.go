package playout

import "github.com/sluicemedia/sluice/internal/media/frames"

// A GOP can be replayed if it has at most maxReplayFrames, and if the frames after its
// keyframe are no larger than the keyframe or than replayBytes.
const (
	maxReplayFrames = 64
	replayBytes     = 256 << 10
)

// Still shows the last picture of a video again while no frames arrive. The zero value has none.
type Still struct {
	codec     string
	repeater  h264Repeater
	gop       [][]byte // the frames since the last keyframe
	size      int      // of gop, in bytes
	truncated bool     // gop has only the keyframe, because the rest was too large
}

// Show records the next frame in decoding order. It may keep data.
func (s *Still) Show(codec string, data []byte, key bool) {
	if key {
		*s = Still{codec: codec, gop: [][]byte{data}, size: len(data)}
	}
	if codec == frames.H264 {
		s.repeater.observe(data, key)
	}
	if key || s.truncated || s.IsEmpty() {
		return
	}
	s.gop, s.size = append(s.gop, data), s.size+len(data)
	if keySize := len(s.gop[0]); len(s.gop) > maxReplayFrames || s.size-keySize > max(keySize, replayBytes) {
		s.gop, s.size, s.truncated = [][]byte{s.gop[0]}, keySize, true
	}
}

// IsEmpty reports whether there is no picture.
func (s *Still) IsEmpty() bool { return len(s.gop) == 0 }

// Size returns the bytes that s keeps.
func (s *Still) Size() int { return s.size }

// Repeat returns a small frame that shows the picture again, after which the video can continue. It
// returns nil unless the video is ordinary H264.
func (s *Still) Repeat() []byte { return s.repeater.picture() }

// Replay returns the frames from the last keyframe on. Decoding them again restores the decoder's
// state in any codec. If they are too many or reordered, it returns the keyframe alone and false, and
// the video must resume at the next one. The frames lose their captions, which players have already shown.
func (s *Still) Replay(isReordered bool) (gop [][]byte, isWhole bool) {
	for i, data := range s.gop {
		s.gop[i] = withoutCaptions(s.codec, data)
	}
	if s.truncated || isReordered && len(s.gop) > 1 {
		s.Show(s.codec, s.gop[0], true)
		return s.gop, false
	}
	return s.gop, true
}
