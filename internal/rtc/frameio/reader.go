package frameio

import (
	"context"
	"fmt"
	"io"
	"reflect"
	"sync"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// How long to wait for a missing packet. Audio does not depend on earlier packets, so for a
	// live viewer a longer wait would only turn a short gap into a long one.
	videoHold = 400 * time.Millisecond
	audioHold = 60 * time.Millisecond
	// pollsPerHold is how often timeouts are checked during that wait. The timer then does
	// not fire between the frames of steady video.
	pollsPerHold = 4
	// keyframeInterval is the time between requests while a keyframe is needed.
	keyframeInterval = time.Second
)

// Frame is a video frame or an audio packet.
type Frame struct {
	// Time is the presentation time in RTP ticks, extended so that it does not wrap. Its
	// low 32 bits are the RTP timestamp. It goes backwards for B-frames, and may jump at
	// a Gap.
	Time     int64
	Key      bool          // always true for audio
	Data     []byte        // as in frames.Frame; the caller owns it
	Track    *frames.Track // set for the first frame and when the configuration changes
	Rotation int           // clockwise, in degrees: 0, 90, 180 or 270
	Arrived  time.Time     // of the last packet
	Gap      bool          // frames were lost, muted or dropped since the previous one
}

// Reader reads the frames of a track. Video begins at the cached keyframe, and resumes
// at a keyframe after each gap. Only one goroutine may call Read, Poll and Skip.
type Reader struct {
	queue           packetQueue
	config          frames.Config
	requestKeyframe func()
	stop            func()
	closed          chan struct{}
	closeOnce       sync.Once

	asm        *frames.Assembler
	incomplete *memory.Account // for the packets in asm
	flushing   bool            // asm is returning its last frames before a discontinuity
	now        time.Time       // the assembler's clock: arrival times while packets are queued
	lastPacket time.Time       // when asm was last given a packet
	requested  time.Time       // when a keyframe was last requested
	gap        bool
	track      *frames.Track // nil before the first frame
	time       int64         // of the previous frame
	arrived    time.Time     // of the previous frame
}

// Tap starts reading a track. It returns frames.ErrCodec for an unknown codec. The Reader
// does not notice the end of the track: close it when the track leaves its room's offers.
func Tap(t *sfu.Track, account *memory.Account) (*Reader, error) {
	return TapWith(t, account, AudioOptions{})
}

// AudioOptions make audio more complete at the cost of delay. They have no effect on video.
type AudioOptions struct {
	Backlog  time.Duration // begin with the packets that arrived within this time, if the track still has them
	LongHold bool          // wait for a missing packet as long as video does
}

// TapWith is like Tap with options.
func TapWith(t *sfu.Track, account *memory.Account, audio AudioOptions) (*Reader, error) {
	r, err := newTrackReader(t, account)
	if err != nil {
		return nil, err
	}
	if audio.LongHold {
		r.holdLikeVideo()
	}
	r.attach(t, &r.queue, func() uint64 {
		if r.queue.video || audio.Backlog == 0 {
			return 0
		}
		return t.Before(time.Now().Add(-audio.Backlog))
	})
	return r, nil
}

// TapForStorage is like Tap for an sfu.StorageOutput, which is read with Poll. start returns the
// sequence number after which it begins, as for Track.Feed.
func TapForStorage(t *sfu.Track, account *memory.Account, start func() uint64) (*Reader, error) {
	r, err := newTrackReader(t, account)
	if err != nil {
		return nil, err
	}
	r.queue.limit, r.queue.ready, r.queue.normalLag = maxVideoQueue, nil, storageLag
	r.holdLikeVideo()
	r.attach(t, sfu.StorageOutput{Output: &r.queue}, start)
	return r, nil
}

// attach feeds out with the packets after the sequence number that start returns.
func (r *Reader) attach(t *sfu.Track, out sfu.Output, start func() uint64) {
	after := start()
	r.stop = t.Feed(out, after)
	if again := start(); after == 0 && again != 0 { // the first packet may have come in between
		r.stop()
		r.Skip()
		r.stop = t.Feed(out, again)
	}
}

func newTrackReader(t *sfu.Track, account *memory.Account) (*Reader, error) {
	offer := t.Offer()
	r, err := newReader(offer.Kind, offer.Codec, t.RequestKeyframe)
	if err != nil {
		return nil, err
	}
	r.queue.account, r.incomplete = account.Part(memory.Queues), account.Part(memory.Queues)
	r.queue.account.OnShrink(r.queue.shrink)
	return r, nil
}

func newReader(kind string, codec webrtc.RTPCodecCapability, requestKeyframe func()) (*Reader, error) {
	r := &Reader{
		queue:           packetQueue{limit: maxVideoQueue, video: kind != "audio", ready: make(chan struct{}, 1)},
		config:          frames.Config{Codec: codec, Hold: videoHold, TrustMarker: true},
		requestKeyframe: requestKeyframe,
		closed:          make(chan struct{}),
	}
	if kind == "audio" {
		r.queue.limit, r.config.Hold = maxAudioQueue, audioHold
	}
	var err error
	r.asm, err = frames.New(r.config)
	if err != nil {
		return nil, fmt.Errorf("frameio: %w", err)
	}
	return r, nil
}

// Read waits for the next frame. It returns io.EOF after Close. A frame that is ready is
// returned even if ctx is done, and Read may be called again after ctx's error.
func (r *Reader) Read(ctx context.Context) (Frame, error) {
	for {
		select {
		case <-r.closed:
			return Frame{}, io.EOF
		default:
		}
		if f, ok := r.Poll(); ok {
			return f, nil
		}
		var poll <-chan time.Time
		if idle := r.now.Sub(r.lastPacket); idle <= r.config.Hold {
			poll = time.After(r.config.Hold / pollsPerHold)
		}
		select {
		case <-r.queue.ready:
		case <-poll:
		case <-r.closed:
		case <-ctx.Done():
			return Frame{}, ctx.Err()
		}
	}
}

// Poll returns a frame if one is ready.
func (r *Reader) Poll() (Frame, bool) {
	defer func() { r.incomplete.SetRounded(r.asm.Buffered()) }()
	for drained := false; ; {
		if u, ok := r.asm.Next(r.now); ok {
			r.gap = r.gap || u.Missing != nil || u.Dropped > 0
			if u.Data != nil {
				return r.frame(u), true
			}
			continue
		}
		if r.flushing {
			r.restart()
		}
		switch p, ok := r.queue.pop(); {
		case !ok && drained:
			r.requestIfNeeded()
			return Frame{}, false
		case !ok:
			r.now, drained = time.Now(), true
		case p == nil:
			r.asm.Flush()
			r.flushing, drained = true, false
		default:
			// A reader that is behind must not give up on a packet whose retransmission
			// is already in the queue.
			r.now, r.lastPacket, drained = p.Arrived, time.Now(), false
			r.asm.Push(p)
		}
	}
}

// holdLikeVideo makes a new Reader wait for a missing packet for videoHold.
func (r *Reader) holdLikeVideo() {
	r.config.Hold, r.gap = videoHold, true
	r.asm, _ = frames.New(r.config) // newReader has checked the codec
}

func (r *Reader) restart() {
	r.asm.Restart()
	r.flushing, r.gap = false, true
}

func (r *Reader) requestIfNeeded() {
	if r.asm.NeedKeyframe() && r.now.Sub(r.requested) >= keyframeInterval {
		r.requested = r.now
		r.requestKeyframe()
	}
}

func (r *Reader) frame(u frames.Unit) Frame {
	f := Frame{Time: u.Time, Key: u.Key, Data: u.Data, Rotation: u.Rotation, Arrived: u.Arrived}
	if r.track != nil {
		// The assembler restarts its count at each discontinuity, and a mute may last
		// longer than half the range of a timestamp.
		expected := r.time + int64(u.Arrived.Sub(r.arrived).Seconds()*float64(r.config.Codec.ClockRate))
		f.Time, f.Gap = expected+int64(int32(uint32(u.Time)-uint32(expected))), r.gap
	}
	if u.Track != nil && !reflect.DeepEqual(u.Track, r.track) {
		r.track, f.Track = u.Track, u.Track
	}
	r.time, r.arrived, r.gap = f.Time, f.Arrived, false
	return f
}

// Flush makes the frames that have arrived ready, without waiting for any packet that they lack.
func (r *Reader) Flush() { r.queue.Hold() }

// TakeDropped returns the duration of the packets that were dropped since the last call, because the
// Reader was too far behind.
func (r *Reader) TakeDropped() time.Duration {
	r.queue.mu.Lock()
	defer r.queue.mu.Unlock()
	dropped := r.queue.dropped
	r.queue.dropped = 0
	return dropped
}

// Skip drops everything that has not been read. Video resumes at the next keyframe,
// which Read requests.
func (r *Reader) Skip() {
	r.queue.mu.Lock()
	r.queue.reset()
	r.queue.mu.Unlock()
	r.restart()
}

// Close detaches the Reader from its track and ends a pending Read.
func (r *Reader) Close() {
	r.closeOnce.Do(func() {
		r.stop()
		r.queue.account.Close()
		r.incomplete.Close()
		close(r.closed)
	})
}
