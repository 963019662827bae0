package ingest

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

func TestTimelineClosesJumps(t *testing.T) {
	const step = 40 * time.Millisecond
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		var l timeline
		var base time.Duration
		for i, start := 0, time.Now(); i < 500; i++ {
			if i == 0 || r.IntN(50) == 0 {
				base += time.Duration(1-2*r.IntN(2)) * (2*time.Second + time.Duration(r.Int64N(int64(1000*time.Hour))))
			}
			at := time.Duration(i) * step
			video := bridge.Frame{Format: &bridge.Format{Video: true}, DTS: base + at, PTS: base + at + 2*step}
			audio := bridge.Frame{Format: &bridge.Format{}, DTS: base + at, PTS: base + at}
			l.place(&video, start.Add(at))
			l.place(&audio, start.Add(at+time.Duration(r.Int64N(int64(step)))))
			if video.DTS != origin+at || video.PTS != video.DTS+2*step || audio.PTS != video.DTS {
				t.Fatalf("seed %d: got video at %v and %v, and audio at %v, want %v", seed, video.DTS, video.PTS, audio.PTS, origin+at)
			}
		}
	}
}

func TestTimelineWithLateAudio(t *testing.T) {
	const step, lag = 20 * time.Millisecond, 300 * time.Millisecond
	for jump := 500 * time.Millisecond; jump < 2*time.Second; jump += 30 * time.Millisecond {
		var l timeline
		for at, start := lag, time.Now(); at < 3*time.Second; at += step {
			for i, dts := range []time.Duration{at, at - lag} {
				if dts >= time.Second {
					dts += jump
				}
				l.place(&bridge.Frame{Format: &bridge.Format{Video: i == 0}, DTS: dts}, start.Add(at))
			}
		}
		if l.audio.offset != l.video.offset {
			t.Errorf("after a jump of %v, the tracks are %v apart", jump, l.audio.offset-l.video.offset)
		}
	}
}

func TestTimelineKeepsPauses(t *testing.T) {
	var l timeline
	start := time.Now()
	// Slides, and then a stalled connection whose encoder drops frames. The values are seconds.
	for _, tt := range []struct{ dts, arrival time.Duration }{{0, 0}, {5, 5}, {6, 12}, {12, 12}} {
		f := bridge.Frame{Format: &bridge.Format{Video: true}, DTS: tt.dts * time.Second}
		want := origin + f.DTS
		l.place(&f, start.Add(tt.arrival*time.Second))
		if f.DTS != want {
			t.Errorf("got %v, want %v", f.DTS, want)
		}
	}
}

func TestTimelineKeepsThePictureAfterAStill(t *testing.T) {
	var l timeline
	start := time.Now()
	// The values are milliseconds. The last PTS is wrong.
	for _, tt := range []struct{ dts, pts, arrival, want time.Duration }{
		{0, 1000, 0, 1000}, {1000, 60_000, 59_000, 60_000}, {60_000, 61_000, 60_000, 61_000}, {61_000, 600_000, 61_000, 61_001},
	} {
		f := bridge.Frame{Format: &bridge.Format{Video: true}, DTS: tt.dts * time.Millisecond, PTS: tt.pts * time.Millisecond}
		l.place(&f, start.Add(tt.arrival*time.Millisecond))
		if want := origin + tt.want*time.Millisecond; f.PTS != want {
			t.Errorf("got %v, want %v", f.PTS, want)
		}
	}
}

func accessUnit(nals ...[]byte) (b []byte) {
	for _, nal := range nals {
		b = nalu.Append(b, nal)
	}
	return b
}

func TestParameterSets(t *testing.T) {
	sps, newSPS := []byte{0x67, 0x42, 0xe0, 0x1f, 0xda}, []byte{0x67, 0x42, 0xe0, 0x28, 0xda}
	pps, secondPPS, idr, slice, delimiter := []byte{0x68, 0xce}, []byte{0x68, 0x53}, []byte{0x65, 1}, []byte{0x41, 1}, []byte{9, 0xf0}
	format := &bridge.Format{Video: true, Codec: frames.H264, ParameterSets: [][]byte{pps, sps}}
	recovery := []byte{6, 6, 1, 0xc4, 0x80}
	var p parameterSets
	for i, tt := range []struct {
		format   *bridge.Format
		in, want []byte
	}{
		{format, accessUnit(delimiter, idr), accessUnit(sps, pps, idr)},
		{format, accessUnit(slice), accessUnit(slice)},
		{format, accessUnit(newSPS, secondPPS), nil},
		{format, accessUnit(slice), accessUnit(newSPS, pps, secondPPS, slice)},
		{format, accessUnit(pps, idr), accessUnit(newSPS, pps, secondPPS, idr)},
		{new(*format), accessUnit(idr), accessUnit(sps, pps, idr)},
		{format, accessUnit(bytes.Join([][]byte{newSPS, pps, idr}, []byte{0, 0, 0, 1})), accessUnit(newSPS, pps, idr)},
		{format, accessUnit(recovery, slice), accessUnit(newSPS, pps, recovery, slice)},
	} {
		f := bridge.Frame{Format: tt.format, Data: tt.in, Key: true}
		if err := p.complete(&f); err != nil || !bytes.Equal(f.Data, tt.want) || f.Key != bytes.HasSuffix(tt.want, idr) {
			t.Errorf("frame %d: got %x, key %t and %v, want %x", i, f.Data, f.Key, err, tt.want)
		}
	}
	for _, data := range [][]byte{{0, 0, 0, 9, 1}, accessUnit(bytes.Repeat(sps, maxSetSize)), bytes.Repeat(accessUnit(slice), 10000), accessUnit(bytes.Repeat([]byte{0, 0, 1, 0x41}, 10000))} {
		if err := p.complete(&bridge.Frame{Format: format, Data: data}); err == nil {
			t.Errorf("%.12x: got no error", data)
		}
	}
}

func FuzzFrame(f *testing.F) {
	codecs := []string{frames.H264, frames.H265, frames.AV1, frames.VP9, frames.Opus}
	for i := range codecs {
		f.Add(uint8(i), accessUnit([]byte{0x67, 0x42, 0xe0, 0x1f, 0xda}, []byte{0x26, 1, 2}, []byte{0x65, 1}))
		f.Add(uint8(i), []byte{0x32, 2, 0x10, 0})
	}
	f.Fuzz(func(t *testing.T, codec uint8, data []byte) {
		frame := bridge.Frame{Format: &bridge.Format{Codec: codecs[int(codec)%len(codecs)]}, Data: data}
		if new(parameterSets).complete(&frame) != nil || len(frame.Data) == 0 {
			return
		}
		if len(frame.Data) > 2*len(data) {
			t.Fatalf("got %d bytes from %d", len(frame.Data), len(data))
		}
		capability, _ := frameio.Capability(frame.Format.Codec)
		out := track{codec: frame.Format.Codec, rate: int64(capability.ClockRate), packets: frameio.NewSource(capability, nil, nil)}
		if out.codec == frames.Opus {
			_ = out.writeAudio(origin, frame.Data) // it may be too large
		} else if err := out.write(origin, frame.Data); err != nil {
			t.Fatal(err)
		}
	})
}

// RTP would join two pictures that have one time.
func TestStrayPictureGetsATimeOfItsOwn(t *testing.T) {
	const interval = 40 * time.Millisecond
	var times timeline
	used, start := map[time.Duration]bool{}, time.Now()
	for i, pts := range []time.Duration{interval, 3 * time.Hour, 2 * interval, -3 * time.Hour, 3 * interval} {
		f := bridge.Frame{Format: &bridge.Format{Video: true}, PTS: pts, DTS: time.Duration(i) * interval}
		times.place(&f, start.Add(f.DTS))
		if used[f.PTS] || (f.PTS-f.DTS).Abs() > interval {
			t.Errorf("picture %d: got the time %v, want an unused one near %v", i, f.PTS, f.DTS)
		}
		used[f.PTS] = true
	}
}
