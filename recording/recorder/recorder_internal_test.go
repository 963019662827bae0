package recorder

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testledger"
	"github.com/sluicemedia/sluice/recording/recordingtest"
	"github.com/sluicemedia/sluice/recording/spool"
)

// The recorder's handling of publishers is tested end to end in package recording.

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// source connects a sender to a track.
type source chan *rtp.Packet

func (s source) Packet(p *rtp.Packet)        { s <- p }
func (source) Report(uint64, uint32)         {}
func (source) WriteRTCP([]rtcp.Packet) error { return nil }

func (s source) Read(b []byte) (int, error) {
	if p, ok := <-s; ok {
		return p.MarshalTo(b)
	}
	return 0, io.EOF
}

// record starts a recorder. send sends it video for a duration and returns when that is
// processed.
func record(t *testing.T, dir string, kbps int) (r *Recorder, send func(time.Duration)) {
	t.Helper()
	return recordCharged(t, dir, kbps, nil)
}

func recordCharged(t *testing.T, dir string, kbps int, ledger *memory.Ledger) (r *Recorder, send func(time.Duration)) {
	t.Helper()
	rooms, src := sfu.NewRooms(sfu.DefaultConfig(), slog.New(slog.DiscardHandler)), make(source)
	t.Cleanup(func() { close(src); rooms.Close() })
	clip := recordingtest.FakeVideo("VP8", recordingtest.Picture{Width: 32, Height: 16, Kbps: kbps})
	claim, err := rooms.Publish("demo", "", sfu.ClaimConfig{Ended: func(sfu.EndReason) {}})
	if err != nil {
		t.Fatal(err)
	}
	_, addErr := claim.AddTrack(sfu.TrackConfig{Kind: spool.Video, Codec: clip.Codec}, src)
	r, err = Start(Config{Rooms: rooms, Room: "demo", Dir: dir, Rejoin: time.Minute, Memory: ledger})
	if err := errors.Join(err, addErr, claim.Start()); err != nil {
		t.Fatal(err)
	}
	return r, func(d time.Duration) {
		(&recordingtest.Sender{Clip: clip, To: d}).Run(t.Context(), time.Now(), src)
		synctest.Wait()
	}
}

// The disk stalls for 15 s while 3 MB arrive each second.
func TestDiskFallsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		r, send := record(t, dir, 24_000)
		var waiting int64
		slow := spool.NewWriter(spool.Head{}, func() string {
			time.Sleep(15400 * time.Millisecond)
			waiting = r.disk.waiting.Load()
			return filepath.Join(dir, "slow")
		})
		r.disk.put(job{writer: slow, runs: []spool.Run{oneFrame}})
		r.disk.put(job{writer: slow})
		send(17 * time.Second)
		r.Stop(Stopped)
		if res := r.Wait(); res.Err != nil || waiting > maxBacklog+1<<20 {
			t.Fatalf("got %+v; %d bytes waited", res, waiting)
		}
		f, err := spool.Read(t.Context(), filepath.Join(dir, spool.Name(0, 1)), nil)
		if err != nil {
			t.Fatal(err)
		}
		s, dropped := f.Streams[0], 0
		for _, h := range s.Holes {
			dropped += h.Frames
			if h.Reason != spool.Disk || h.Before != len(s.Frames)-30 || !s.Frames[h.Before].Key {
				t.Fatalf("got the hole %+v among %d frames, want it before the last keyframe", h, len(s.Frames))
			}
		}
		if dropped == 0 || dropped+len(s.Frames) != 17*30 {
			t.Errorf("got %d frames and %d reported as dropped, want %d in total", len(s.Frames), dropped, 17*30)
		}
	})
}

// stall makes the disk accept nothing for a time.
func stall(r *Recorder, d time.Duration) {
	slow := spool.NewWriter(spool.Head{}, func() string {
		time.Sleep(d)
		return filepath.Join(r.cfg.Dir, "slow")
	})
	r.disk.put(job{writer: slow, runs: []spool.Run{oneFrame}})
	r.disk.put(job{writer: slow})
}

func wantHole(t *testing.T, dir string, want spool.Reason) {
	t.Helper()
	f, err := spool.Read(t.Context(), filepath.Join(dir, spool.Name(0, 1)), nil)
	if err != nil {
		t.Fatal(err)
	}
	if holes := f.Streams[0].Holes; len(holes) == 0 || holes[0].Reason != want {
		t.Errorf("got the holes %+v, want one for %q", holes, want)
	}
}

func TestBacklogShrinksWithAHole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, ledger := t.TempDir(), testledger.Start(t, 1<<30)
		r, send := recordCharged(t, dir, 24_000, ledger)
		testledger.MakeShort(t, ledger, "demo")
		stall(r, 4*time.Second)
		send(3 * time.Second)
		if got := r.disk.account.Size(); got < minBacklog || got > minBacklog+1<<20 {
			t.Errorf("got %d bytes charged, want about %d", got, minBacklog)
		}
		r.Stop(Stopped)
		if res := r.Wait(); res.Err != nil || ledger.Usage(0).Bytes["queues"] != 0 {
			t.Errorf("got %+v and %+v, want no error and nothing charged", res, ledger.Usage(0))
		}
		wantHole(t, dir, spool.Disk)
	})
}

func TestBacklogIsFreedWhenMemoryIsUsedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger := testledger.Start(t, 1<<30)
		r, send := recordCharged(t, t.TempDir(), 2400, ledger)
		stall(r, time.Minute)
		send(time.Second)
		testledger.Fill(t, ledger, "demo")
		synctest.Wait()
		if r.disk.account.Size() > 1 { // the frame that is being written
			t.Errorf("got %d bytes that wait for the disk, want none", r.disk.account.Size())
		}
		if res := r.Wait(); res.Cause != Disk || !errors.Is(res.Err, memory.ErrShort) {
			t.Errorf("got %+v, want the cause %q for lack of memory", res, Disk)
		}
	})
}

// No later packet shows the assembler that some are missing.
func TestOverflowAtTheEndIsAHole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		r, send := record(t, dir, 100)
		send(time.Second)
		time.Sleep(time.Second + stepInterval/2)
		synctest.Wait()
		for _, p := range r.publishers {
			p.video.feed.size = maxFeedBytes + 1
			p.video.feed.Write(&packet.Packet{Payload: []byte{1}})
		}
		r.Stop(Stopped)
		r.Wait()
		wantHole(t, dir, spool.Loss)
	})
}

var oneFrame = spool.Run{
	Kind: spool.Audio, Track: &frames.Track{Kind: spool.Audio, Codec: frames.Opus, Rate: 48000},
	Units: []frames.Unit{{Data: []byte{1}}},
}

func TestDiskWriteFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, send := record(t, filepath.Join(t.TempDir(), "none"), 100)
		send(time.Second)
		if res := r.Wait(); res.Cause != Disk || !errors.Is(res.Err, os.ErrNotExist) || time.Since(res.Ended) < stepInterval {
			t.Errorf("got %+v", res)
		}
	})
}

func TestFeedAllocatesNothing(t *testing.T) {
	var f feed
	var spare []feedItem
	p := &packet.Packet{Payload: make([]byte, 1200)}
	step := func() {
		for range 100 {
			f.Write(p)
		}
		spare, _ = f.take(spare)
	}
	step()
	if n := testing.AllocsPerRun(10, step); n != 0 {
		t.Errorf("got %v allocations for 100 packets, want 0", n)
	}
}

func TestFeedIsBounded(t *testing.T) {
	for size, want := range map[int]int{0: maxFeedItems, 1 << 20: maxFeedBytes>>20 + 1} {
		var f feed
		p := &packet.Packet{Payload: make([]byte, size)}
		for range 2 * want {
			f.Write(p)
		}
		if got, overflowed := f.take(nil); len(got) != want || !overflowed {
			t.Errorf("got %d queued packets of %d bytes, want %d and an overflow", len(got), size, want)
		}
	}
}

func TestClock(t *testing.T) {
	c, now := clock{rate: 1000}, time.Unix(1, 0)
	stamp := uint32(1<<32 - 10)
	c.extend(stamp, now)
	for _, f := range []struct {
		name          string
		step          int32
		elapsed, want int64 // ms
	}{
		{"a wrap", 40, 40, 40},
		{"a reordered frame", -120, 40, -120},
		{"a network that stalls", 40, 8000, 40},
		{"a pause", 600_000, 600_050, 600_000},
		{"a pause that the timestamps leave out", 40, 30_000, 30_000},
		{"a jump ahead", 1 << 30, 40, 40},
		{"a jump back", -2000, 0, 1},
	} {
		before := c.count
		stamp, now = stamp+uint32(f.step), now.Add(time.Duration(f.elapsed)*time.Millisecond)
		if got := c.extend(stamp, now) - before; got != f.want {
			t.Errorf("%s: got step %d, want %d", f.name, got, f.want)
		}
	}
}
