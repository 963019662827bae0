package negotiate

import "slices"

// The supported codecs, as listed in error messages.
const (
	audioCodecs = "Opus, G722, PCMU or PCMA"
	videoCodecs = "H264, H265, VP8, VP9 or AV1"
)

// CheckPublish checks a publisher's offer against RFC 9725 sections 4.2 and 4.4. An
// offer is accepted as a whole or not at all (section 4.4.3). Its tracks form one
// publication, regardless of their MediaStreams.
func (o *Offer) CheckPublish() error {
	media := o.WithoutData()
	if len(media.Sections) == 0 {
		return refuse(ProblemNoCommonCodec, "the offer has neither audio nor video")
	}
	seen := map[string]bool{}
	for _, s := range media.Sections {
		switch {
		case !s.isMedia() && o.acceptsData:
			return refuse(ProblemNoCommonCodec, "section %q is m=%s; offer one audio, one video and one %s %s section (SCTP port %s) at most", s.MID, s.Kind, dataProto, dataFormat, sctpPort)
		case !s.isMedia():
			return refuse(ProblemNoCommonCodec, "section %q is m=%s; offer one audio and one video section at most, and no data channel", s.MID, s.Kind)
		case s.disabled:
			return refuse(ProblemDirection, "section %q is disabled (port 0 without a=bundle-only); leave it out or make it sendonly", s.MID)
		case s.Direction != "sendonly" && s.Direction != "sendrecv":
			return refuse(ProblemDirection, "section %q is %s; a publisher's sections are sendonly", s.MID, s.Direction)
		case seen[s.Kind]:
			return refuse(ProblemTooManyTracks, "the offer has two %s sections; send one track of each kind, and further tracks as separate publications", s.Kind)
		case s.source.severalTracks:
			return refuse(ProblemTooManyTracks, "section %q has several tracks (a=ssrc with different msid); send one track of each kind, and further tracks as separate publications", s.MID)
		case len(s.Codecs) == 0:
			return refuse(ProblemNoCommonCodec, "section %q offers no supported codec; offer %s", s.MID, codecsFor(s.Kind))
		}
		seen[s.Kind] = true
	}
	return nil
}

// CheckPlay checks a viewer's offer against draft-ietf-wish-whep section 4.3.6.
// Additional sections of the same kind are not an error; the answer rejects them with
// port 0.
func (o *Offer) CheckPlay() error {
	for _, s := range o.Sections {
		if s.isMedia() && !s.disabled && s.Direction != "recvonly" && s.Direction != "sendrecv" {
			return refuse(ProblemDirection, "section %q is %s; a viewer's sections are recvonly", s.MID, s.Direction)
		}
	}
	if !slices.ContainsFunc(o.Sections, func(s Section) bool { return s.isMedia() && !s.disabled }) {
		return refuse(ProblemNoCommonCodec, "the offer asks for neither audio nor video")
	}
	if len(o.playedSections()) == 0 {
		return refuse(ProblemNoCommonCodec, "the offer has no supported codec; offer %s, and %s", videoCodecs, audioCodecs)
	}
	return nil
}

func codecsFor(kind string) string {
	if kind == "audio" {
		return audioCodecs
	}
	return videoCodecs
}

// Played returns the index of the section on which a viewer receives the given kind of
// media, or -1 if there is none.
func (o *Offer) Played(kind string) int {
	for _, i := range o.playedSections() {
		if o.Sections[i].Kind == kind {
			return i
		}
	}
	return -1
}

// playedSections returns the indices of the sections on which a viewer receives media:
// the first usable one of each kind. The result depends only on the offer, so an ICE
// restart selects the same sections.
func (o *Offer) playedSections() []int {
	seen := map[string]bool{}
	var out []int
	for i, s := range o.Sections {
		if s.isMedia() && !s.disabled && len(s.Codecs) > 0 && !seen[s.Kind] {
			seen[s.Kind] = true
			out = append(out, i)
		}
	}
	return out
}
