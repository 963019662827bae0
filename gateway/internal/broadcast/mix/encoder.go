package mix

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

const (
	audioEncoder = "libopus"
	// audioBitrate is constant, so that every packet has one size and needs no container.
	audioBitrate = 96000
	packetSize   = audioBitrate / 8 / blockRate

	// How many steps an encoder may be behind before it skips to the present.
	videoSlack = 3
	audioSlack = blockRate / 2
)

// stampRing remembers the RTP timestamps of the frames inside an encoder by their number.
// ffmpeg only counts frames, and so misses those that were skipped.
type stampRing [512]atomic.Uint32

func (r *stampRing) of(frame int64) *atomic.Uint32 { return &r[uint64(frame)%uint64(len(r))] }

// encodeVideo composes and encodes pictures until ffmpeg fails or ctx is done.
func (m *mixer) encodeVideo(ctx context.Context, s size, args []string, out *frameio.Source, running func()) error {
	input := fmt.Sprintf("-probesize 32 -analyzeduration 0 -threads 1 -f rawvideo -pixel_format yuv420p -video_size %dx%d -framerate %d -i", s.w, s.h, frameRate)
	cmd := ffmpeg.Command{
		Name: "mix encoder", Account: m.account, Outputs: 1,
		Args: slices.Concat(ffmpeg.PixelLimit(s.area()), strings.Fields(input), []string{ffmpeg.InputURL(0)}, args, []string{ffmpeg.OutputURL(0)}),
	}
	var stamps stampRing
	write := func(ctx context.Context, c *ffmpeg.Conversion) error {
		canvas, account := newPicture(s), m.account.Part(memory.Queues)
		defer account.Close()
		account.Set(int64(len(canvas.data)))
		var written, previous int64
		return m.clock.pace(ctx, frameRate, videoSlack, func(n int64) error {
			if written > frameRate { // by then ffmpeg has started
				m.service.skipped.Add(uint64(n - previous - 1))
			}
			m.scene.Load().compose(canvas, n)
			stamps.of(written).Store(uint32(n * (videoRate / frameRate)))
			written, previous = written+1, n
			_, err := c.Write(canvas.data)
			return err
		})
	}
	return m.service.runChild(ctx, cmd, write, func(_ context.Context, c *ffmpeg.Conversion) error {
		for r := frameio.NewFLVReader(c.Out[0]); ; {
			p, err := r.Read()
			if err != nil {
				return err
			}
			if err := out.WriteFrame(stamps.of((p.Millis*frameRate+500)/1000).Load(), p.Data); err != nil {
				return err
			}
			c.Responded()
			running()
		}
	})
}

// compose draws the frame with the number n on the clock.
func (s *scene) compose(canvas *picture, n int64) {
	canvas.clear()
	for i, cell := range arrange(s.layout, canvas.size, len(s.tiles)) {
		s.tiles[i].draw(canvas, cell, rtptime.Duration(n, frameRate)+frameInterval/2)
	}
}

// encodeAudio adds up and encodes audio until ffmpeg fails or ctx is done.
func (m *mixer) encodeAudio(ctx context.Context, out *frameio.Source, running func()) error {
	output := fmt.Sprintf("-map 0:a -c:a %s -b:a %d -vbr off -frame_duration %d -compression_level 5 -flush_packets 1 -f data", audioEncoder, audioBitrate, 1000/blockRate)
	cmd := ffmpeg.Command{Name: "mix encoder", Account: m.account, Outputs: 1, Args: slices.Concat(audioInput(), strings.Fields(output), []string{ffmpeg.OutputURL(0)})}
	var stamps stampRing
	write := func(ctx context.Context, c *ffmpeg.Conversion) error {
		// ffmpeg would read raw PCM in pieces of up to 85 ms.
		w, err := frameio.NewMatroskaWriter(c, frames.Track{Kind: "audio", Codec: "L16", Rate: sampleRate, Channels: channels})
		if err != nil {
			return err
		}
		var (
			limit   limiter
			pcm     []byte
			written int64
		)
		sum := make([]int32, blockSamples*channels)
		return m.clock.pace(ctx, blockRate, audioSlack, func(n int64) error {
			clear(sum)
			for _, s := range m.scene.Load().voices {
				s.addSamples(sum, n*blockSamples)
			}
			pcm = limit.appendBlock(pcm[:0], sum)
			stamps.of(written).Store(uint32(n * blockSamples))
			written++
			return w.Write(written*1000/blockRate, true, pcm)
		})
	}
	return m.service.runChild(ctx, cmd, write, func(_ context.Context, c *ffmpeg.Conversion) error {
		packet := make([]byte, packetSize)
		for n := int64(0); ; n++ {
			if _, err := io.ReadFull(c.Out[0], packet); err != nil {
				return err
			}
			if err := out.WriteFrame(stamps.of(n).Load(), packet); err != nil {
				return err
			}
			c.Responded()
			running()
		}
	})
}
