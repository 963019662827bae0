package playout

import (
	"bytes"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// output is one user of a pool, with its own timeline.
type output struct {
	*AACEncoder
	at   time.Duration
	tone [][]byte
}

func newOutputs(t *testing.T, count int) (tool *ffmpeg.Tool, outputs []*output) {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	tool = ffmpeg.New(recordingtest.Program(t), log)
	pool, tone := NewAACPool(tool, log), recordingtest.Tone(t).Frames
	for i := range count {
		o := &output{pool.NewEncoder("demo", AACTrack(DefaultAAC()), testwait.HangGuard), time.Duration(i+1) * 1234567 * time.Microsecond, tone}
		t.Cleanup(o.Close)
		outputs = append(outputs, o)
	}
	return tool, outputs
}

func (o *output) packet(track *sfu.Track, n int) AudioFrame {
	return AudioFrame{Duration: SilenceDuration, Data: o.tone[n%len(o.tone)], Packet: PacketOf(track, int64(n)*960)}
}

func (o *output) write(f AudioFrame) {
	f.At, o.at = o.at, o.at+f.Duration
	o.Write(OpusTrack(), f)
}

func (o *output) writePackets(track *sfu.Track, from, to int) {
	for n := from; n < to; n++ {
		o.write(o.packet(track, n))
	}
}

// finish returns the frames of all that has been written, which must have no hole.
func (o *output) finish(t *testing.T) (data [][]byte) {
	t.Helper()
	end := o.at
	for o.at < end+time.Second {
		o.write(Silence(OpusTrack()))
	}
	for next := time.Duration(0); next < end-SilenceDuration; {
		select {
		case f := <-o.Frames():
			if next > 0 && (f.At-next).Abs() > time.Microsecond {
				t.Fatalf("got a frame at %v, want it at %v", f.At, next)
			}
			data, next = append(data, f.Data), f.At+f.Duration
		case <-time.After(testwait.HangGuard):
			t.Fatalf("no frame at %v", next)
		}
	}
	return data
}

func TestOutputsShareAConversion(t *testing.T) {
	t.Parallel()
	const packets = 200
	track := new(sfu.Track)
	_, alone := newOutputs(t, 1)
	alone[0].writePackets(track, 0, packets)
	want := alone[0].finish(t)

	// A live output corrects its drift in both directions. The stored audio, which comes later, must not have that.
	tool, outputs := newOutputs(t, 2)
	live, stored := outputs[0], outputs[1]
	stored.writePackets(track, 0, 1)
	live.writePackets(track, 0, 50)
	live.Skip(OpusTrack(), live.packet(track, 50))
	live.writePackets(track, 51, 100)
	live.write(Silence(OpusTrack()))
	live.writePackets(track, 100, packets)
	stored.writePackets(track, 1, packets)
	if got := stored.finish(t); !slices.EqualFunc(got, want, bytes.Equal) {
		t.Errorf("got %d frames that differ from the %d of an output that is alone", len(got), len(want))
	}
	if got := live.finish(t); len(got) != len(want) || !bytes.Equal(got[len(got)/2+20], want[len(got)/2+20]) {
		t.Errorf("got %d live frames, want %d that are the same after the corrections", len(got), len(want))
	}
	for i, o := range outputs {
		if got := tool.Running(); got != 1 {
			t.Errorf("got %d processes for %d outputs, want 1", got, len(outputs)-i)
		}
		o.Close()
	}
	if got := tool.Running(); got != 0 {
		t.Errorf("got %d processes without an output", got)
	}
}

// TestOutputsFollowACutInTurn lets one output go on with the old track, which must not hold up the other.
func TestOutputsFollowACutInTurn(t *testing.T) {
	t.Parallel()
	tool, outputs := newOutputs(t, 2)
	before, after := new(sfu.Track), new(sfu.Track)
	for _, o := range outputs {
		o.writePackets(before, 0, 50)
	}
	silence := Silence(AACTrack(DefaultAAC())).Data
	for i, o := range outputs {
		o.writePackets(after, 0, 50)
		if got := o.finish(t); slices.ContainsFunc(got, func(data []byte) bool { return bytes.Equal(data, silence) }) {
			t.Errorf("output %d: got silence at the cut", i)
		}
	}
	outputs[0].IsFull() // an output leaves a conversion when it is next used
	outputs[1].IsFull()
	if got := tool.Running(); got != 1 {
		t.Errorf("got %d processes after the cut, want 1", got)
	}
}
