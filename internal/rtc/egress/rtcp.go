package egress

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

var errNoKeys = errors.New("egress: RTCP received before the SRTP keys were set")

// HandleRTCP decrypts one SRTCP datagram from the viewer in place and processes it: it
// retransmits NACKed packets, forwards keyframe requests to the bound source, and
// updates the statistics. The datagram's contents are undefined afterwards. A nil
// result proves that the sender holds the viewer's keys. HandleRTCP does not allocate.
func (v *Viewer) HandleRTCP(datagram []byte) error {
	return v.handleRTCP(datagram, time.Now())
}

// handleRTCP acquires Viewer.mu only once, unless there are NACKs.
func (v *Viewer) handleRTCP(datagram []byte, now time.Time) error {
	var actions rtcpActions
	v.mu.Lock()
	plain, err := v.decryptRTCP(datagram)
	if err == nil {
		v.keysExpected = 0
		err = v.processRTCP(plain, &actions, now)
	}
	if err != nil && !errors.Is(err, ErrClosed) {
		v.stats.Refused++
	}
	var notify Allocator
	if actions.step {
		notify = v.step(now)
	}
	v.mu.Unlock()
	if notify != nil {
		notify.Reconsider()
	}
	for _, src := range actions.keyframeSources {
		if src != nil {
			src.RequestKeyframe()
		}
	}
	if actions.replay != nil {
		actions.replay()
	}
	for b := actions.nacks; len(b) > 0; {
		f, rest, err := nextFeedback(b)
		if err != nil {
			break // already counted as refused
		}
		if f.kind == feedbackNACK {
			v.handleNACK(f.media, nackPairs{pairs: f.blocks}, now)
		}
		b = rest
	}
	return err
}

// decryptRTCP decrypts a datagram. Viewer.mu must be held.
func (v *Viewer) decryptRTCP(datagram []byte) ([]byte, error) {
	switch {
	case v.stopped:
		return nil, ErrClosed
	case v.rtcpIn.cipher == nil:
		return nil, errNoKeys
	}
	return v.rtcpIn.decrypt(datagram)
}

// maxStreams is the maximum number of streams per viewer: one of each kind.
const maxStreams = 2

// rtcpActions holds the work from a datagram that must wait until Viewer.mu is
// released.
type rtcpActions struct {
	// keyframeSources holds, per stream, the source to ask for a keyframe, so that
	// several requests become one.
	keyframeSources [maxStreams]packet.Source
	replay          func() // see Stream.OnLostStart
	nacks           []byte // the datagram, starting at its first NACK
	step            bool   // the datagram had feedback about the link
}

// processRTCP handles each packet of a compound or reduced-size datagram in order. It
// stops with an error at the first malformed one. Viewer.mu must be held.
func (v *Viewer) processRTCP(plain []byte, actions *rtcpActions, now time.Time) error {
	if len(plain) == 0 {
		return errEmpty
	}
	for len(plain) > 0 {
		f, rest, err := nextFeedback(plain)
		if err != nil {
			return err
		}
		switch f.kind {
		case feedbackNone:
		case feedbackReports:
			v.stats.Arrival.Reports++
			actions.step = true
			for b := f.blocks; len(b) > 0; b = b[reportBlock:] {
				v.handleReport(readReport(b), now)
			}
		case feedbackNACK:
			if actions.nacks == nil {
				actions.nacks = plain
			}
		case feedbackPLI:
			v.handleKeyframeRequest(f.media, actions, now)
		case feedbackFIR:
			for b := f.blocks; len(b) > 0; b = b[firEntry:] {
				v.handleKeyframeRequest(binary.BigEndian.Uint32(b), actions, now)
			}
		case feedbackTransport:
			v.handleTransportFeedback(f.transport, actions, now)
		case feedbackREMB:
			if v.link != nil {
				v.link.input.REMB, actions.step = f.bitrate, true
			}
		}
		plain = rest
	}
	return nil
}

// handleKeyframeRequest records a keyframe request for the source bound to an outgoing
// SSRC. Viewer.mu must be held.
func (v *Viewer) handleKeyframeRequest(media uint32, actions *rtcpActions, now time.Time) {
	for i, s := range v.streams {
		if s.ssrc != media {
			continue
		}
		v.stats.KeyframeRequests++
		if s.wantsKeyframes() && i < len(actions.keyframeSources) {
			actions.keyframeSources[i] = s.current.source
		}
		if s.takeReplay(now, false) {
			actions.replay = s.replays.start
		}
		return
	}
}

// handleTransportFeedback passes transport-wide feedback to the link and to any running
// catch-up. Viewer.mu must be held.
func (v *Viewer) handleTransportFeedback(f transportFeedback, actions *rtcpActions, now time.Time) {
	for i, s := range v.streams {
		var r linkReport
		var ok, resync bool
		catching := s.catchup != nil && s.catchup.log != nil && s.catchup.running
		if l := s.adaptedLink(); l != nil {
			r, ok, resync = l.feedback(f)
			actions.step = true
		} else if catching {
			r, ok = s.catchup.log.report(f)
		}
		if ok && catching {
			s.catchup.control.observe(r, now)
		}
		if resync && s.wantsKeyframes() && i < len(actions.keyframeSources) {
			actions.keyframeSources[i] = s.current.source
			if s.noteOutage(now) {
				actions.replay = s.replays.start
			}
		}
	}
}
