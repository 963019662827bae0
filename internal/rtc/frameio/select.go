package frameio

import "github.com/sluicemedia/sluice/internal/rtc/sfu"

// SelectTracks returns a publication's audio and the video layer to decode for a picture
// of the given number of pixels: the smallest active one that is large enough and at most
// maxPixels, or else the closest. It ignores derived layers, which come and go with their
// viewers. Either result is nil if the publisher does not send that kind.
func SelectTracks(o sfu.Offer, pixels, maxPixels int) (audio, video *sfu.Track) {
	var best sfu.LayerInfo
	for _, t := range o.Tracks {
		switch offer := t.Offer(); {
		case offer.Kind == "audio":
			audio = t
		case offer.Derived:
		case video == nil || suitsBetter(offer.Layer, best, pixels, maxPixels):
			video, best = t, offer.Layer
		}
	}
	return audio, video
}

func suitsBetter(a, b sfu.LayerInfo, pixels, maxPixels int) bool {
	sizeA, sizeB := a.Width*a.Height, b.Width*b.Height
	switch {
	case a.Active != b.Active:
		return a.Active
	case max(sizeA, sizeB) > maxPixels, min(sizeA, sizeB) >= pixels:
		return sizeA < sizeB
	}
	return sizeA > sizeB
}
