package restream

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtc"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtmp"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/srt"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// reconnectDelay lets the server release the stream before a connection with other tracks follows.
const reconnectDelay = time.Second

// audioWait is how long after its video the audio of an encoder may begin.
const audioWait = time.Second

// Config configures a Pusher.
type Config struct {
	Rooms      *sfu.Rooms
	AAC        *playout.AACPool   // may be nil
	Transcoder *transcode.Service // may be nil
	Dialer     bridge.Dialer
	// ReconnectWindow returns how long a room's connections are kept without a publisher.
	ReconnectWindow func(room string) time.Duration
	Log             *slog.Logger
}

// protocol is a way to reach a destination.
type protocol struct {
	push func(ctx context.Context, d bridge.Dialer, to bridge.Remote, audio, video *bridge.Format) (bridge.Writer, error)
	// muxed is set if both tracks share a container, which takes H264 and AAC and must not pause.
	muxed bool
}

// Pusher sends streams to destinations. It is safe for concurrent use.
type Pusher struct {
	cfg       Config
	protocols map[string]protocol // by scheme
}

// New returns a Pusher.
func New(cfg Config) *Pusher {
	return &Pusher{cfg: cfg, protocols: map[string]protocol{
		"rtmp": {rtmp.Push, true}, "rtmps": {rtmp.Push, true},
		"srt":  {srt.Push, true},
		"http": {rtc.Push, false}, "https": {rtc.Push, false},
	}}
}

// Push waits for a publication, or for the room's program if publication is "", and sends it
// to a destination. It returns nil once the publisher has been gone for the reconnect window, and
// otherwise ctx's error or one for CauseOf. The connection is closed by then. Push does not retry a
// failure, but it connects again when the stream gains a track or, for WHIP, changes a codec.
//
// Push resumes the stream that h describes, if any. When a live connection ends, Push sets h to
// that connection if ctx has ended it, and otherwise to zero.
//
// report is called on the caller's goroutine with each new state (idle, connecting or live)
// or cause. It must not block.
func (p *Pusher) Push(ctx context.Context, room, publication string, to bridge.Remote, h *Handover, report func(state, cause string)) error {
	protocol, ok := p.protocols[to.URL.Scheme]
	if !ok {
		return errScheme
	}
	follower, err := p.cfg.Rooms.Follow(room)
	if err != nil {
		return fmt.Errorf("following the room: %w", err)
	}
	defer follower.Close()
	d := &destination{
		Config: p.cfg, protocol: protocol, room: room, publication: publication, remote: to,
		follower: follower, handover: h, status: status{report: report},
	}
	for {
		if err := d.awaitPublisher(ctx); err != nil {
			return err
		}
		d.awaitAudio(ctx)
		switch err := d.connect(ctx); {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errAbsent):
			return nil
		case !errors.Is(err, errTracksChanged):
			return err
		}
		d.status.set(stateConnecting, "")
		if err := retry.Sleep(ctx, reconnectDelay); err != nil {
			return err
		}
	}
}

// AwaitPublisher returns when Push would begin to connect, or with an error like that of Push. It
// reports the state idle while it waits.
func (p *Pusher) AwaitPublisher(ctx context.Context, room, publication string, h *Handover, report func(state, cause string)) error {
	follower, err := p.cfg.Rooms.Follow(room)
	if err != nil {
		return fmt.Errorf("following the room: %w", err)
	}
	defer follower.Close()
	d := &destination{Config: p.cfg, room: room, publication: publication, follower: follower, handover: h, status: status{report: report}}
	d.AAC.CanEncode(ctx) // the first probe takes so long that a connection would miss its keyframe
	return d.awaitPublisher(ctx)
}

// destination is what the connections of one Push share.
type destination struct {
	Config
	protocol
	room, publication string
	remote            bridge.Remote
	follower          *sfu.Follower
	handover          *Handover
	status            status
}

// connect runs one connection, and updates the handover if it was live.
func (d *destination) connect(ctx context.Context) error {
	p := newPipeline(d)
	err := p.run(ctx)
	if d.status.state == stateLive {
		*d.handover = Handover{}
		if ctx.Err() != nil {
			*d.handover = p.describe()
		}
	}
	return err
}

func (d *destination) readProgram() (playout.Program, error) {
	if gone, _ := d.follower.Gone(); gone {
		return playout.Program{}, errRoomEnded
	}
	return playout.ReadProgram(d.follower, d.publication), nil
}

func (d *destination) awaitPublisher(ctx context.Context) error {
	for {
		if program, err := d.readProgram(); err != nil || program.Publication != "" || d.canResume() {
			return err
		}
		d.status.set(stateIdle, "")
		select {
		case <-d.follower.Changed():
		case <-ctx.Done():
			return ctx.Err()
		}
		// Changed is signalled for every viewer that joins or leaves.
		if err := retry.Sleep(ctx, tickInterval); err != nil {
			return err
		}
	}
}

// awaitAudio waits until a new publisher that has not announced its codecs has audio, which decides
// the format of a connection. The caller notices an error.
func (d *destination) awaitAudio(ctx context.Context) {
	for d.muxed {
		p, err := d.readProgram()
		isKnown := p.HasAudio() || p.AudioCodec != "" || p.VideoCodec != ""
		if err != nil || isKnown || time.Since(p.Since) >= audioWait || retry.Sleep(ctx, tickInterval) != nil {
			return
		}
	}
}
