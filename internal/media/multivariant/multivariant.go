// Package multivariant renders the multivariant playlists of live HLS and of DVR.
package multivariant

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

const (
	// bandwidthMargin is added to the measured peak, in percent: players read BANDWIDTH once,
	// and the first of them after a few seconds of media.
	bandwidthMargin = 10

	// startBitrate is the best average for the first variant (Apple's HLS Authoring
	// Specification, 1.32). A smaller variant must be nearer by startTolerance to go first.
	startBitrate, startTolerance = 2_000_000, 100_000
)

// Playlist is the content of a multivariant playlist.
type Playlist struct {
	Video    []Variant
	Audio    *Variant // nil without audio
	Captions string   // the language of the CEA-608 channel CC1 in the video; "" without captions
}

// Variant describes a rendition in a Playlist.
type Variant struct {
	URI           string
	Codecs        string // as in RFC 6381
	Peak, Average int    // in bit/s
	Width, Height int
	FrameRate     float64
	Channels      int // 0 for video
}

func (v Variant) isH264() bool { return strings.HasPrefix(v.Codecs, "avc1") }

// Render sorts x.Video and returns the playlist. x must have video or audio.
func (x Playlist) Render() []byte {
	b := []byte("#EXTM3U\n#EXT-X-VERSION:6\n")
	if len(x.Video) == 0 {
		return Playlist{}.appendVariant(b, *x.Audio)
	}
	x.sortVideo()
	if x.Audio != nil {
		b = fmt.Appendf(b, "#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=\"audio\",NAME=\"audio\",LANGUAGE=\"und\",DEFAULT=YES,AUTOSELECT=YES,CHANNELS=\"%d\",URI=%q\n", x.Audio.Channels, x.Audio.URI)
	}
	if x.Captions != "" {
		b = fmt.Appendf(b, "#EXT-X-MEDIA:TYPE=CLOSED-CAPTIONS,GROUP-ID=\"captions\",NAME=%[1]q,LANGUAGE=%[1]q,AUTOSELECT=YES,INSTREAM-ID=\"CC1\"\n", x.Captions)
	}
	for _, v := range x.Video {
		b = x.appendVariant(b, v)
	}
	return b
}

// sortVideo orders the variants by size, with H264 first, which all players decode. Native players
// start with the first variant, so the H264 one nearest to startBitrate goes before the others.
func (x Playlist) sortVideo() {
	rank := func(v Variant) int {
		if v.isH264() {
			return v.Width * v.Height
		}
		return v.Width*v.Height - math.MaxInt32
	}
	variants := x.Video
	slices.SortStableFunc(variants, func(a, b Variant) int { return cmp.Compare(rank(b), rank(a)) })
	first, nearest := 0, math.MaxInt
	for i, v := range variants {
		average := x.withAudio(v).Average
		if distance := max(average-startBitrate, startBitrate-average); v.isH264() == variants[0].isH264() && distance < nearest-startTolerance {
			first, nearest = i, distance
		}
	}
	start := variants[first]
	copy(variants[1:], variants[:first])
	variants[0] = start
}

// withAudio adds the codec and the bit rates of the separate audio rendition, if any, to v.
func (x Playlist) withAudio(v Variant) Variant {
	if a := x.Audio; a != nil {
		v.Codecs, v.Peak, v.Average = v.Codecs+","+a.Codecs, v.Peak+a.Peak, v.Average+a.Average
	}
	return v
}

func (x Playlist) appendVariant(b []byte, v Variant) []byte {
	v = x.withAudio(v)
	b = fmt.Appendf(b, "#EXT-X-STREAM-INF:BANDWIDTH=%d,AVERAGE-BANDWIDTH=%d,CODECS=%q", v.Peak+v.Peak/100*bandwidthMargin, v.Average, v.Codecs)
	if v.Channels == 0 {
		captions := "NONE" // without it, Shaka Player probes segments for captions, and fails on an open one
		if x.Captions != "" {
			captions = `"captions"`
		}
		b = fmt.Appendf(b, ",RESOLUTION=%dx%d,CLOSED-CAPTIONS=%s,FRAME-RATE=%.3f", v.Width, v.Height, captions, v.FrameRate)
	}
	if x.Audio != nil {
		b = append(b, `,AUDIO="audio"`...)
	}
	return fmt.Appendf(b, "\n%s\n", v.URI)
}
