package restream

import (
	"context"
	"errors"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtc"
)

// States of a destination, as in the API.
const (
	stateIdle       = "idle"
	stateConnecting = "connecting"
	stateLive       = "live"
)

var (
	errScheme        = errors.New("the URL's scheme is not rtmp, rtmps, srt, http or https")
	errRoomEnded     = errors.New("the room has ended")
	errAbsent        = errors.New("the publisher has not returned")
	errTracksChanged = errors.New("the stream has other tracks than the connection")
	errTooSlow       = errors.New("the destination does not keep up")
	errVideoCodec    = errors.New("the video is not H264, and transcoding is off or has produced no rendition yet")
	errBFrames       = errors.New("the video has B-frames, and transcoding is off or has produced no rendition yet")
	errRareKeyframes = errors.New("keyframes are more than 4 s apart, which platforms may refuse; set the encoder to 2 s")
	errAudioCodec    = errors.New("ffmpeg is missing, fails or lacks the CPU time to convert the audio to AAC, or WHIP cannot carry its codec")
)

// CauseOf returns the API's name for an error of Push, or "" if nothing has failed.
func CauseOf(err error) string {
	switch {
	case err == nil, errors.Is(err, context.Canceled), errors.Is(err, errRoomEnded):
		return ""
	case errors.Is(err, bridge.ErrAddress):
		return "address-not-allowed"
	case errors.Is(err, bridge.ErrUnauthorized):
		return "unauthorized"
	case errors.Is(err, bridge.ErrRefused):
		return "refused"
	case errors.Is(err, bridge.ErrTLS):
		return "tls"
	case errors.Is(err, bridge.ErrMalformed):
		return "stream-malformed"
	case errors.Is(err, errTooSlow):
		return "too-slow"
	case errors.Is(err, errVideoCodec), errors.Is(err, rtc.ErrVideoCodec):
		return "video-codec"
	case errors.Is(err, errRareKeyframes):
		return "rare-keyframes"
	case errors.Is(err, errBFrames):
		return "b-frames"
	case errors.Is(err, errAudioCodec), errors.Is(err, rtc.ErrAudioCodec):
		return "audio-codec"
	}
	return "unreachable"
}

// DetailOf returns the words for a cause that Push reports while it runs, or "".
func DetailOf(cause string) string {
	for _, err := range []error{errTooSlow, errVideoCodec, errBFrames, errAudioCodec, errRareKeyframes} {
		if CauseOf(err) == cause {
			return err.Error()
		}
	}
	return ""
}

// status reports each change of a state or its cause once.
type status struct {
	report       func(state, cause string)
	state, cause string
}

func (s *status) set(state, cause string) {
	if state != s.state || cause != s.cause {
		s.state, s.cause = state, cause
		s.report(state, cause)
	}
}
