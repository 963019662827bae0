package rtc

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

// maxDrift is how far the frames' times may stray from the clock of the sender reports.
const maxDrift = time.Second

// Errors of Push for an answer that lacks a track's codec.
var (
	ErrAudioCodec = errors.New("the server does not accept the audio codec")
	ErrVideoCodec = errors.New("the server does not accept the video codec")
)

// Push publishes to a WHIP server, with the secret as the bearer token. Either format may be
// nil, and their codecs cannot change. ctx bounds only the setup. The Writer also has a method
// KeyframeRequests() <-chan struct{}.
func Push(ctx context.Context, d bridge.Dialer, to bridge.Remote, audio, video *bridge.Format) (bridge.Writer, error) {
	w := &writer{senders: map[string]*sender{}, keyframeRequests: make(chan struct{}, 1)}
	var codecs []webrtc.RTPCodecCapability
	var senders []*sender
	for _, format := range []*bridge.Format{audio, video} {
		if format == nil {
			continue
		}
		codec, ok := frameio.Capability(format.Codec)
		if !ok {
			return nil, fmt.Errorf("WHIP cannot carry %s", format.Codec)
		}
		s := newSender(codec, to.Account, &w.epoch, w.requestKeyframe)
		w.senders[format.Codec], senders, codecs = s, append(senders, s), append(codecs, codec)
	}
	if len(codecs) == 0 {
		return nil, errors.New("WHIP needs audio or video")
	}
	media, err := newMediaEngine(codecs)
	if err != nil {
		return nil, err
	}
	w.connection, err = newConnection(ctx, d, media, &interceptor.Registry{})
	if err != nil {
		return nil, err
	}
	err = w.open(ctx, to, false, func() (err error) {
		for _, s := range senders {
			err = errors.Join(err, s.start(w.connection))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return w, nil
}

type writer struct {
	*connection
	senders          map[string]*sender        // by codec
	epoch            atomic.Pointer[time.Time] // time 0 of both tracks; nil before the first frame
	keyframeRequests chan struct{}
}

// Write implements bridge.Writer. It does not block, and returns io.EOF once the server has
// ended the session.
func (w *writer) Write(f bridge.Frame) error {
	if err := w.err(); err != nil {
		return err
	}
	s := w.senders[f.Format.Codec]
	if s == nil {
		return fmt.Errorf("the WHIP session has no track for %s", f.Format.Codec)
	}
	if epoch := w.epoch.Load(); epoch == nil || (time.Since(*epoch)-f.DTS).Abs() > maxDrift {
		w.epoch.Store(new(time.Now().Add(-f.DTS)))
	}
	if s.statesColor.Load() {
		s.source.SetColor(f.Format.Color)
	}
	// A frame that does not fit the queue or a packet is like a loss. Reconnecting would lose more.
	if err := s.source.WriteFrame(s.timestamp(f.PTS), f.Data); err != nil && f.Format.Video {
		w.requestKeyframe()
	}
	return nil
}

// KeyframeRequests receives a value when the server needs a keyframe. Unread requests are
// merged, and the channel is never closed.
func (w *writer) KeyframeRequests() <-chan struct{} { return w.keyframeRequests }

func (w *writer) requestKeyframe() {
	select {
	case w.keyframeRequests <- struct{}{}:
	default:
	}
}
