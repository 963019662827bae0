package encoder

import (
	"fmt"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// Speed is the result of a trial, in pixels per second.
type Speed struct {
	Encode, Decode float64 // on one core
	Device         float64 // of a hardware encoder in real time; 0 for software
}

// String describes the speed by a common job.
func (v Speed) String() string {
	c := v.Cost(Spec{Source: frames.Track{Codec: frames.H264, Width: 1280, Height: 720}, FPS: 30, Rungs: []Rung{{Width: 640, Height: 360}, {Width: 320, Height: 180}}})
	text := fmt.Sprintf("%.0f megapixels a second on one core; 720p30 to 360p and 180p needs %.2f cores", v.Encode/1e6, c.Cores)
	if v.Device > 0 {
		text += fmt.Sprintf(" and %.0f%% of the device", 100*c.Device)
	}
	return text
}

// Cost is what a job needs while it runs.
type Cost struct {
	Cores  float64
	Device float64 // share of the hardware encoder, from 0 to 1
}

// Cost estimates a job's cost. A Spec without rungs stands for a decoder, and one whose
// source is audio for an audio encoder.
func (v Speed) Cost(s Spec) (c Cost) {
	const (
		audioCores = 0.02
		// scaleShare is the cost of scaling a picture relative to decoding it.
		scaleShare = 0.5
	)
	if s.Source.Kind == "audio" {
		return Cost{Cores: audioCores}
	}
	decodes := 1.0
	if s.Source.Codec != frames.H264 && s.Source.Codec != frames.VP8 {
		decodes = 2 // the newer codecs
	}
	var encoded float64
	for _, r := range s.Rungs {
		encoded += float64(r.Width*r.Height) * s.FPS
		if r.Width != s.Source.Width || r.Height != s.Source.Height {
			decodes += scaleShare
		}
	}
	c.Cores = encoded/v.Encode + decodes*float64(s.Source.Width*s.Source.Height)*s.FPS/v.Decode
	if v.Device > 0 {
		c.Device = encoded / v.Device
	}
	return c
}
