package hlstest

import (
	"errors"
	"slices"
	"strings"

	"github.com/bluenviron/gohlslib/v2/pkg/playlist"
)

const (
	// The first variant should be the one nearest to defaultRate, in bit/s. Differences up to
	// rateTolerance do not count.
	defaultRate   = 2_000_000
	rateTolerance = 100_000
)

func checkMultivariant(text []byte) error {
	var p playlist.Multivariant
	if err := p.Unmarshal(text); err != nil {
		return err
	}
	var v violations
	for _, r := range p.Renditions {
		v.require(r.Language != "" || r.Type == playlist.MultivariantRenditionTypeVideo, "Apple 8.10: the rendition %q has no LANGUAGE", r.Name)
	}
	first := p.Variants[0]
	for _, s := range p.Variants {
		v.require(len(s.Codecs) > 0, "Apple 9.1: %s has no CODECS", s.URI)
		if hasCodec(s, "avc1", "hvc1", "av01", "vp09") {
			v.require(s.Resolution != "" && !strings.HasPrefix(s.Resolution, "0"), "Apple 9.2: %s has no RESOLUTION", s.URI)
			v.require(s.FrameRate != nil && *s.FrameRate > 0, "Apple 9.15: %s has no FRAME-RATE", s.URI)
		}
		if s.Audio != "" {
			v.require(slices.ContainsFunc(p.Renditions, func(r *playlist.MultivariantRendition) bool { return r.GroupID == s.Audio }),
				"Apple 8.9: the audio group of %s is not declared", s.URI)
			v.require(hasCodec(s, "mp4a", "opus"), "RFC 4.4.6.2: the CODECS of %s lack its audio", s.URI)
		}
		v.require(s.AverageBandwidth != nil, "Apple 9.14: %s has no AVERAGE-BANDWIDTH", s.URI)
		if s.AverageBandwidth == nil || first.AverageBandwidth == nil {
			continue
		}
		v.require(s.Bandwidth > 0 && s.Bandwidth >= *s.AverageBandwidth, "Apple 9.13: the BANDWIDTH of %s is not its peak", s.URI)
		// H264 is the only codec that every device decodes.
		v.require(!hasCodec(s, "avc1") || hasCodec(first, "avc1") && distance(first) <= distance(s)+rateTolerance,
			"Apple 1.32: %s is a better first variant than %s", s.URI, first.URI)
	}
	return errors.Join(v...)
}

func hasCodec(s *playlist.MultivariantVariant, sampleEntries ...string) bool {
	return slices.ContainsFunc(s.Codecs, func(codec string) bool {
		entry, _, _ := strings.Cut(codec, ".")
		return slices.Contains(sampleEntries, strings.ToLower(entry))
	})
}

func distance(s *playlist.MultivariantVariant) int {
	return max(*s.AverageBandwidth-defaultRate, defaultRate-*s.AverageBandwidth)
}
