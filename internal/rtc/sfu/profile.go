package sfu

import (
	"encoding/hex"
	"strings"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// actualCodec returns the track's codec with the profile found in the bitstream, which
// is used to choose viewers' payload types. It can differ from the SDP: OBS announces
// H264 42e01f regardless of what it encodes.
func (t *Track) actualCodec() webrtc.RTPCodecCapability {
	if c := t.detectedCodec.Load(); c != nil {
		return *c
	}
	return t.cfg.Codec
}

// recordProfile stores the profile-level-id of an H264 SPS, which is the three bytes
// after the NAL unit header (RFC 6184 section 8.1).
func (t *Track) recordProfile(sps []byte) {
	if len(sps) < 4 {
		return
	}
	c := t.cfg.Codec
	c.SDPFmtpLine = withProfile(c.SDPFmtpLine, hex.EncodeToString(sps[1:4]))
	// Reformat only once. Encoders keep their profile, and one that keeps changing it
	// must not cause repeated work for every viewer.
	t.needsReformat = t.needsReformat || t.detectedCodec.Load() == nil
	t.detectedCodec.Store(&c)
}

// reformat moves viewers that were bound before the profile was known to a better
// matching payload type, if they offered one.
func (t *Track) reformat() {
	t.needsReformat = false
	r := t.claim.room
	r.mu.Lock()
	defer r.unlockAndNotifyAsync()
	for s := range r.subscriptions.all {
		to := &s.sinks[t.kind]
		if !to.bound || to.track != t {
			continue
		}
		if f, ok := to.format(t.actualCodec()); ok {
			t.setFormat(to.slot, f)
		}
	}
	if c := t.claim; hasUncommonProfile(t.cfg.Codec) != hasUncommonProfile(t.actualCodec()) && !c.is(claimEnded) {
		c.codecsID = r.rooms.serials.Add(1)
		r.refresh(time.Now())
	}
}

// hasUncommonProfile reports whether c is H264 that some decoders cannot play, such as 4:4:4
// or 10-bit video.
func hasUncommonProfile(c webrtc.RTPCodecCapability) bool {
	return strings.EqualFold(c.MimeType, webrtc.MimeTypeH264) && !isCommonProfile(announcedH264Profile(c.SDPFmtpLine))
}

// setFormat rebinds a viewer with the format f, unless it already uses f.
func (t *Track) setFormat(at *slot, f packet.Format) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if v := &t.targets[at.index]; v.format != f {
		v.format, v.backlogDeferred = f, false
		v.out.Bind(t, f, t.cache.share())
	}
}

// withProfile returns fmtp with its profile-level-id replaced by profile.
func withProfile(fmtp, profile string) string {
	const key = "profile-level-id"
	parts := []string{key + "=" + profile}
	for part := range strings.SplitSeq(fmtp, ";") {
		part = strings.TrimSpace(part)
		if name, _, _ := strings.Cut(part, "="); part != "" && !strings.EqualFold(strings.TrimSpace(name), key) {
			parts = append(parts, part)
		}
	}
	return strings.Join(parts, ";")
}
