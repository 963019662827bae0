package mix

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/test/testledger"
)

func TestDrawTurnsAndScales(t *testing.T) {
	src := &picture{size: size{4, 2}, data: []byte("abcdefgh" + "uv" + "xy")}
	for _, c := range []struct {
		rotation int
		canvas   size
		want     string
	}{
		{0, size{4, 2}, "abcdefgh" + "uv" + "xy"},
		{90, size{2, 4}, "eafbgchd" + "uv" + "xy"},
		{180, size{4, 2}, "hgfedcba" + "vu" + "yx"},
		{270, size{2, 4}, "dhcgbfae" + "vu" + "yx"},
		{0, size{8, 4}, "aabbccddaabbccddeeffgghheeffgghh" + "uuvvuuvv" + "xxyyxxyy"},
		{0, size{8, 2}, "\x10\x10abcd\x10\x10\x10\x10efgh\x10\x10" + "\x80uv\x80" + "\x80xy\x80"},
	} {
		canvas := newPicture(c.canvas)
		canvas.clear()
		src.rotation = c.rotation
		canvas.draw(src, rect{size: c.canvas})
		if string(canvas.data) != c.want {
			t.Errorf("%d degrees on %v: got %q, want %q", c.rotation, c.canvas, canvas.data, c.want)
		}
	}
}

func TestDrawStaysInItsCell(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	side := func() int { return 2 + 2*random.IntN(30) }
	for range 300 {
		src, cell := newPicture(size{side(), side()}), rect{2, 2, size{side(), side()}}
		src.rotation = 90 * random.IntN(4)
		canvas := newPicture(size{cell.w + 4, cell.h + 4})
		canvas.clear()
		canvas.draw(src, cell)
		for i, v := range canvas.data[:canvas.area()] {
			if pixel := (rect{i % canvas.w, i / canvas.w, size{1, 1}}); v == 0 && !pixel.bounds().In(cell.bounds()) {
				t.Fatalf("%v at %d degrees in %v: drew %v", src.size, src.rotation, cell, pixel)
			}
		}
	}
}

func TestJitterDoesNotMakePicturesStutter(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var q pictureQueue
	for n := range int64(300) { // each is due around a tick of the mix
		due := rtptime.Duration(n, frameRate) + time.Duration(random.IntN(9)-4)*time.Millisecond
		q.put(&picture{captured: time.Duration(n), due: due})
	}
	q.advance(frameInterval / 4)
	irregular := 0
	for n := int64(1); n < 300; n++ {
		before := q.shown.captured
		q.advance(rtptime.Duration(n, frameRate))
		if q.shown.captured != before+1 {
			irregular++
		}
	}
	if irregular > 1 {
		t.Errorf("got %d repeated or skipped pictures, want at most 1", irregular)
	}
}

func TestSourceHoldsFewPictures(t *testing.T) {
	var s source
	p := newPicture(size{2, 2})
	for now := time.Minute; now < time.Minute+10*time.Second; now += time.Second / 240 { // no encoder takes any
		p.captured = now
		p = s.putPicture(p, now)
	}
	if got := len(s.pictures.waiting); got > 10 {
		t.Errorf("got %d waiting pictures, want at most 10", got)
	}
	latest := s.pictures.latest
	p.captured = time.Minute
	s.putPicture(p, latest)
	s.pictures.advance(time.Hour)
	if s.pictures.shown.captured != latest {
		t.Errorf("got the picture of %v after a replay, want that of %v", s.pictures.shown.captured, latest)
	}
}

func TestOnlyAStillPictureIsDropped(t *testing.T) {
	var s source
	s.pictures.put(&picture{captured: 1, due: frameInterval})
	s.pictures.put(&picture{captured: 2, due: 2 * frameInterval})
	for _, c := range []struct {
		at      time.Duration
		isShown bool
	}{{frameInterval, true}, {time.Second, false}} {
		s.pictures.advance(c.at)
		s.dropStillPicture()
		if got := s.pictures.shown != nil; got != c.isShown {
			t.Errorf("at %v: got a picture %v, want %v", c.at, got, c.isShown)
		}
	}
}

func TestPicturesAreChargedAndGiveWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger := testledger.Start(t, 1<<30)
		s := source{account: ledger.OpenRoom("demo", memory.Queues)}
		p := newPicture(size{640, 360})
		each, now := int64(len(p.data)), time.Duration(0)
		decode := func() { // two seconds of pictures that are decoded long before they are due
			for range 2 * frameRate {
				now += frameInterval
				s.delay, p.captured = playoutDelay{}, now+time.Second
				p = s.putPicture(p, now)
			}
		}
		decode()
		if s.account.Size() < frameRate*each {
			t.Errorf("got %d bytes charged, want at least a second of pictures", s.account.Size())
		}
		testledger.MakeShort(t, ledger, "demo")
		time.Sleep(time.Second)
		before := s.pictures.shown.captured
		decode()
		if s.account.Size() > 7*each || s.pictures.shown.captured == before {
			t.Errorf("got %d bytes and the picture of %v, want a few pictures that still change", s.account.Size(), s.pictures.shown.captured)
		}
	})
}
