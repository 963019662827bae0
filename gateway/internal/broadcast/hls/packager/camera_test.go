package packager

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
)

// tiny is a width for which there are no rungs.
const tiny = 4

// camera is a source whose size changes. Like transcode.Service, it replaces its rungs when that
// happens, and keeps the old ones for a moment.
type camera struct {
	*stream
	width atomic.Int64
}

// camera sends VP8 or H264. With transcoded, a hold of the studio's transcoder adds rungs.
func (p *publisher) camera(vp8 bool, width int, transcoded *service) *camera {
	c := &camera{stream: &stream{tag: "v"}}
	c.width.Store(int64(width))
	shown := 0
	c.frames = func(n int) ([]byte, int) {
		width := int(c.width.Load())
		key, tag := n%25 == 0 || width != shown, fmt.Sprintf("#v:%d#", n)
		shown = width
		if vp8 {
			return fakeVP8(width, key, tag), n
		}
		return fakeH264(max(width, 32), key, tag), n
	}
	if vp8 {
		c.codec = vp8Codec
	}
	p.send(c.stream)
	if transcoded != nil {
		p.wg.Go(func() { c.transcode(p, transcoded) })
	}
	return c
}

func (c *camera) transcode(p *publisher, service *service) {
	rungs, obsolete := map[int]*stream{}, map[int]bool{} // by width
	for {
		select {
		case <-p.ctx.Done():
			return
		case <-time.After(600 * time.Millisecond):
		}
		source := int(c.width.Load())
		planned := service.plan(source)
		for _, width := range []int{160, 320, 480, 640} {
			switch rung := rungs[width]; {
			case planned[width] && rung == nil:
				rid := fmt.Sprint("t", width/2)
				rungs[width] = p.send(&stream{tag: rid, rid: rid, from: c.stream, width: width, gop: 25, delay: 30 * time.Millisecond})
			case !planned[width] && rung != nil && obsolete[width]:
				rung.ended.Store(true)
				delete(rungs, width)
			}
			obsolete[width] = !planned[width]
		}
	}
}

// service is the state of the transcoder that a packager can see.
type service struct {
	mu      sync.Mutex // guards the fields below
	want    transcode.Want
	status  transcode.Status
	failure transcode.Reason // if set, there are no rungs
}

func (s *studio) transcoder() *service {
	c := &service{}
	s.cfg.Hold = func(_ string, w transcode.Want) func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.want = w
		return func() {}
	}
	s.cfg.Status = func(string) transcode.Status {
		c.mu.Lock()
		defer c.mu.Unlock()
		return cmp.Or(c.status, transcode.Status{State: transcode.Starting})
	}
	return c
}

func (c *service) fail(reason transcode.Reason) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failure = reason
}

// plan returns the widths of the rungs of a source, from a ladder with one step, and sets the status.
func (c *service) plan(source int) map[int]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	planned := map[int]bool{source: c.want.Repair}
	c.status = (transcode.Status{State: transcode.Running})
	switch {
	case c.failure != "":
		c.status = transcode.Status{State: transcode.Unavailable, Reason: c.failure}
		return nil
	case source == tiny || source == 160 && !c.want.Repair:
		c.status = transcode.Status{State: transcode.Idle, Reason: transcode.NotNeeded}
		return nil
	}
	planned[160] = true
	return planned
}
