package picture

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"testing"

	"golang.org/x/image/vp8"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// leastPictures is how many pictures each output must have.
var leastPictures = map[string]int{
	earlyViewer:    loops * clipLength,
	edgeViewer:     loops * clipLength,
	lateViewer:     clipLength,
	lateEdgeViewer: clipLength,
	recordingFile:  loops * clipLength,
	dvrPlaylist:    2 * clipLength,
	dvrClip:        2 * clipLength,
	liveHLS:        2 * clipLength,
}

// stated returns the color that a direct connection shows. The extension overrides the bitstream.
func (s scenario) stated() color { return cmp.Or(s.extension, s.color) }

// checkOutputs requires each output to have the coded pictures that were sent, in their order, and
// to state their color and rotation. It needs only Go.
func checkOutputs(t *testing.T, s scenario, outputs []output) {
	t.Helper()
	sent := s.pictures(t)
	for _, o := range outputs {
		if err := s.check(sent, o); err != nil {
			t.Errorf("%s: %v", o.name, err)
		}
	}
}

func (s scenario) check(sent [][][]byte, o output) (err error) {
	if o.err != nil {
		return o.err
	}
	if least := leastPictures[o.name]; len(o.pictures) < least {
		return fmt.Errorf("got %d pictures, want at least %d", len(o.pictures), least)
	}
	var inBitstream color
	for i, p := range o.pictures {
		n := i % clipLength
		if n == 0 {
			units := slices.Concat(o.parameters, p.units)
			if len(withRoles(s.codec, units, parameters)) < len(withRoles(s.codec, sent[0], parameters)) {
				return fmt.Errorf("keyframe %d lacks parameters", i)
			}
			inBitstream, err = bitstreamColor(s.codec, units)
		}
		err = errors.Join(err, s.checkData(p.units, sent[n]))
		if err == nil {
			err = s.checkDisplay(p, cmp.Or(p.color, inBitstream), n)
		}
		if err != nil {
			return fmt.Errorf("picture %d: %w", i, err)
		}
	}
	return nil
}

func (s scenario) checkData(got, want [][]byte) error {
	got, want = invariant(s.codec, got), invariant(s.codec, want)
	if !slices.EqualFunc(got, want, bytes.Equal) {
		return fmt.Errorf("got the units %.8x, want %.8x", got, want)
	}
	return nil
}

// invariant returns what a node must not change. It may add or remove delimiters and padding, and
// write the color into the parameters, or into the header of a keyframe of VP9.
func invariant(codec string, units [][]byte) [][]byte {
	const vp9SyncCode, vp9ColorAt = "\x49\x83\x42", 4
	if codec == frames.VP9 && bytes.HasPrefix(units[0][1:], []byte(vp9SyncCode)) {
		keyframe := slices.Clone(units[0])
		keyframe[vp9ColorAt] &= 0x0f
		return [][]byte{keyframe}
	}
	return withRoles(codec, units, codedData, metadata)
}

// checkDisplay compares picture n of the clip as a player shows it in the color c. It decodes VP8's
// keyframes. Other pictures have the samples of the source, since their coded data is unchanged.
func (s scenario) checkDisplay(p picture, c color, n int) (err error) {
	samples := source(n)
	if s.codec == frames.VP8 && n == 0 {
		samples, err = decodeVP8(p.units[0])
		if err != nil {
			return err
		}
	}
	want := s.stated()
	difference := samples.shown(c).rotated(p.rotation).difference(source(n).shown(want).rotated(s.rotation))
	// VP9's bitstream has no place for these two.
	isComplete := s.codec != frames.VP9 || s.extension != color{}
	hasOtherGamut := isComplete && want != color{} && (c.primaries != want.primaries || c.transfer != want.transfer)
	if difference > tolerance || hasOtherGamut {
		return fmt.Errorf("got %#v at %d°, want %#v at %d°: off by %d", c, p.rotation, want, s.rotation, difference)
	}
	return nil
}

func decodeVP8(keyframe []byte) (grid, error) {
	decoder := vp8.NewDecoder()
	decoder.Init(bytes.NewReader(keyframe), len(keyframe))
	if _, err := decoder.DecodeFrameHeader(); err != nil {
		return grid{}, err
	}
	image, err := decoder.DecodeFrame()
	if err != nil {
		return grid{}, err
	}
	return sampled(image.Rect.Size(), func(x, y int) pixel {
		c := image.YCbCrAt(x, y)
		return pixel{int(c.Y), int(c.Cb), int(c.Cr)}
	}), nil
}
