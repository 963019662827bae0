package playout

import (
	"cmp"
	"context"
	"hash/crc32"
	"log/slog"
	"slices"
	"sort"
	"sync"
	"time"
	"weak"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// aacHistory is how far an output may be behind another, and still get the same frames.
	aacHistory = 10 * time.Second
	// soleHistory applies instead to a conversion with one output. The next may begin at a recent keyframe.
	soleHistory = 2500 * time.Millisecond
	// AACDelay exceeds the audio that ffmpeg holds back until it gets more.
	AACDelay = 600 * time.Millisecond
	// flushLength is a whole number of frames of both Opus and AAC at 48 kHz, so that the frames after it begin as they would have.
	flushLength = 640 * time.Millisecond
)

// AACPool converts each track to AAC once, for all outputs that need it (ADR 100). It is safe for
// concurrent use. A nil AACPool converts nothing.
type AACPool struct {
	tool *ffmpeg.Tool
	log  *slog.Logger

	mu          sync.Mutex // guards conversions, the state of each, and that of all encoders
	conversions map[conversionKey]*conversion
}

// NewAACPool returns a pool. A process runs only while an AACEncoder uses it.
func NewAACPool(tool *ffmpeg.Tool, log *slog.Logger) *AACPool {
	return &AACPool{tool: tool, log: log, conversions: map[conversionKey]*conversion{}}
}

// CanEncode reports whether ffmpeg can encode AAC. The first call may take seconds.
func (p *AACPool) CanEncode(ctx context.Context) bool {
	if p == nil {
		return false
	}
	info, err := p.tool.Probe(ctx)
	return err == nil && info.HasEncoder("aac")
}

type conversionKey struct {
	track    weak.Pointer[sfu.Track]
	from, to audioKind
}

// audioKind is what SameAudio compares.
type audioKind struct {
	codec    string
	rate     uint32
	channels int
}

func kindOf(t *frames.Track) audioKind { return audioKind{t.Codec, t.Rate, t.Channels} }

// conversion is one process with its recent input and output. A position is the duration of all input before it.
type conversion struct {
	key     conversionKey
	process *aacProcess
	stop    func() // waits for the process, so AACPool.mu must not be held
	users   []*AACEncoder

	inputs    []inputNote
	end       time.Duration // of the input
	outputs   []AudioFrame
	abandoned time.Duration // no further output will come for the input before this
}

// inputNote identifies a frame of the input.
type inputNote struct {
	position            time.Duration
	isPacket            bool // otherwise it is silence
	timestamp, checksum uint32
}

func noteOf(f AudioFrame, position time.Duration) inputNote {
	if f.Packet.isSilence() {
		return inputNote{position: position}
	}
	return inputNote{position, true, f.Packet.timestamp, crc32.ChecksumIEEE(f.Data)}
}

// start adds a conversion. p.mu must be held.
//
//nolint:contextcheck,nolintlint // contextcheck reads this itself: the process outlasts the output that starts it
func (p *AACPool) start(key conversionKey, room string, from, to *frames.Track) *conversion {
	c := &conversion{key: key}
	update := func(change func()) {
		p.mu.Lock()
		defer p.mu.Unlock()
		change()
		for _, e := range c.users {
			e.deliver()
		}
	}
	c.process = &aacProcess{
		tool: p.tool, room: room, log: p.log, from: from, to: to, origin: aacOrigin, in: make(chan AudioFrame, aacQueue),
		emit:    func(f AudioFrame) { update(func() { c.addOutput(f) }) },
		abandon: func() { update(c.abandon) },
	}
	ctx, cancel := context.WithCancel(context.Background()) //nolint:forbidigo // it belongs to whichever output uses it last
	var running sync.WaitGroup
	running.Go(func() { c.process.run(ctx) })
	c.stop = func() {
		cancel()
		running.Wait()
	}
	p.conversions[key] = c
	return c
}

// setUsers also gives the process the patience of the most patient user, because a restart loses what DVR would still store.
func (c *conversion) setUsers(users []*AACEncoder) {
	c.users = users
	if len(users) > 0 {
		most := slices.MaxFunc(users, func(a, b *AACEncoder) int { return cmp.Compare(a.patience, b.patience) })
		c.process.patience.Store(int64(most.patience))
	}
}

func (c *conversion) history() time.Duration {
	if len(c.users) == 1 && len(c.users[0].stretches) <= 1 { // it is not waiting for another conversion
		return soleHistory
	}
	return aacHistory
}

func (c *conversion) isFull() bool { return len(c.process.in) == cap(c.process.in) }

// add appends a frame to the input, and returns its position. It fails if ffmpeg is not reading.
func (c *conversion) add(f AudioFrame) (position time.Duration, ok bool) {
	if c.isFull() {
		return 0, false
	}
	f.At, c.end = c.end, c.end+f.Duration
	c.process.in <- f
	c.inputs = append(c.inputs, noteOf(f, f.At))
	for c.inputs[0].position < f.At-c.history() {
		c.inputs = c.inputs[1:]
	}
	return f.At, true
}

// flush adds the silence after which ffmpeg has produced all output for the earlier input.
func (c *conversion) flush() {
	silence := Silence(c.process.from)
	for until, ok := c.end+flushLength, true; ok && c.end < until; {
		_, ok = c.add(silence)
	}
}

// has reports whether a frame is in the input at a position.
func (c *conversion) has(f AudioFrame, position time.Duration) bool {
	i := sort.Search(len(c.inputs), func(i int) bool { return c.inputs[i].position >= position })
	return i < len(c.inputs) && c.inputs[i] == noteOf(f, position)
}

// find returns the position of a packet in the input.
func (c *conversion) find(f AudioFrame) (position time.Duration, ok bool) {
	wanted := noteOf(f, 0)
	for _, note := range slices.Backward(c.inputs) {
		wanted.position = note.position
		if note == wanted {
			return note.position, true
		}
	}
	return 0, false
}

func (c *conversion) addOutput(f AudioFrame) {
	c.outputs = append(c.outputs, f)
	for c.outputs[0].At < f.At-c.history() {
		c.outputs[0] = AudioFrame{}
		c.outputs = c.outputs[1:]
	}
}

// abandon gives up the input that a process has left unconverted.
func (c *conversion) abandon() {
	for len(c.process.in) > 0 { // only the goroutine that calls this receives
		<-c.process.in
	}
	c.abandoned = c.end
}

// output returns the frame that covers a position, or nil if that is lost. isDecided is false if it may still come.
func (c *conversion) output(position time.Duration) (data []byte, isDecided bool) {
	position += time.Microsecond // so that rounding does not decide at the border of two frames
	i := sort.Search(len(c.outputs), func(i int) bool { return c.outputs[i].At+c.outputs[i].Duration > position })
	switch {
	case i == len(c.outputs):
		return nil, position < c.abandoned
	case c.outputs[i].At > position+time.Microsecond:
		return nil, true
	}
	return c.outputs[i].Data, true
}
