package mix

import (
	"slices"
	"time"
)

const (
	frameRate     = 30
	frameInterval = time.Second / frameRate
)

// picture is a frame in the format yuv420p, with limited range, the matrix of BT.601 and even sides.
type picture struct {
	size
	data          []byte
	rotation      int // clockwise, in degrees
	captured, due time.Duration
}

func newPicture(s size) *picture { return &picture{size: s, data: make([]byte, s.area()*3/2)} }

// plane returns the values of Y, U or V, and by how many bits its coordinates are shifted.
func (p *picture) plane(i int) (values []byte, shift int) {
	luma := p.area()
	if i == 0 {
		return p.data[:luma], 0
	}
	return p.data[luma+(i-1)*luma/4:][:luma/4], 1
}

// clear makes the picture black.
func (p *picture) clear() {
	for i, black := range []byte{16, 128, 128} {
		values, _ := p.plane(i)
		values[0] = black
		for n := 1; n < len(values); n *= 2 {
			copy(values[n:], values[:n])
		}
	}
}

// draw draws src upright in the middle of a cell. Decoders scale pictures to their cells, so
// the crude scaling here only bridges the time until they follow a new layout.
func (p *picture) draw(src *picture, cell rect) {
	fitted := src.turned(src.rotation).fit(cell.size)
	x, y := cell.x+even((cell.w-fitted.w)/2), cell.y+even((cell.h-fitted.h)/2)
	for i := range 3 {
		to, shift := p.plane(i)
		from, _ := src.plane(i)
		stride := p.w >> shift
		drawPlane(to[y>>shift*stride+x>>shift:], stride, size{fitted.w >> shift, fitted.h >> shift}, from, size{src.w >> shift, src.h >> shift}, src.rotation)
	}
}

// drawPlane turns src, and scales it to the size out by the nearest neighbour.
func drawPlane(dst []byte, stride int, out size, src []byte, in size, rotation int) {
	// Where the upright picture's top left corner is in src, and its steps right and down.
	corner, right, down := 0, 1, in.w
	switch rotation {
	case 90:
		corner, right, down = (in.h-1)*in.w, -in.w, 1
	case 180:
		corner, right, down = in.area()-1, -1, -in.w
	case 270:
		corner, right, down = in.w-1, in.w, -1
	}
	upright := in.turned(rotation)
	step := upright.w << 16 / out.w // 16.16 fixed point
	for y := range out.h {
		row, start := dst[y*stride:][:out.w], corner+y*upright.h/out.h*down
		if right == 1 && in.w == out.w {
			copy(row, src[start:])
			continue
		}
		for x := range row {
			row[x] = src[start+x*step>>16*right]
		}
	}
}

// pictureQueue holds a source's pictures until they are due, and reuses their memory.
type pictureQueue struct {
	shown   *picture // nil before the first is due
	waiting []*picture
	spare   []*picture

	latest, latestDue time.Duration // the capture time of the newest picture, and when it is due
}

func (q *pictureQueue) put(p *picture) {
	// A new decoder repeats the frames since the last keyframe. One time alone goes back when
	// the clock or the delay changes.
	if p.captured < q.latest && p.due < q.latestDue {
		q.recycle(p)
		return
	}
	q.latest, q.latestDue = p.captured, p.due
	// Pictures that follow faster than the mix can show them take one place.
	if n := len(q.waiting); n > 0 && p.due-q.waiting[n-1].due < frameInterval*2/3 {
		p.due = q.waiting[n-1].due
		q.recycle(q.waiting[n-1])
		q.waiting = q.waiting[:n-1]
	}
	q.waiting = append(q.waiting, p)
}

// advance shows the picture that is due at a time. It skips a picture only for one that is
// overdue: otherwise jitter would make a source of the mix's own frame rate stutter.
func (q *pictureQueue) advance(at time.Duration) {
	for due := at; len(q.waiting) > 0 && q.waiting[0].due <= due; due = at - frameInterval/2 {
		q.recycle(q.shown)
		q.shown = q.waiting[0]
		q.waiting = slices.Delete(q.waiting, 0, 1)
	}
}

// bytes returns the size of all pictures.
func (q *pictureQueue) bytes() (size int) {
	for _, pictures := range [][]*picture{{q.shown}, q.waiting, q.spare} {
		for _, p := range pictures {
			if p != nil {
				size += len(p.data)
			}
		}
	}
	return size
}

// shrink drops the newest pictures beyond a limit in bytes, which lowers the source's frame rate.
// It keeps one for the decoder to reuse.
func (q *pictureQueue) shrink(limit int64) {
	const minWaiting = 2
	for n := len(q.waiting); n > minWaiting && int64(q.bytes()) > limit; n-- {
		q.spare = []*picture{q.waiting[n-1]}
		q.waiting = slices.Delete(q.waiting, n-1, n)
	}
}

func (q *pictureQueue) recycle(p *picture) {
	const maxSpare = 4
	if p != nil && len(q.spare) < maxSpare {
		q.spare = append(q.spare, p)
	}
}

// blank returns a picture with undefined contents.
func (q *pictureQueue) blank(s size) *picture {
	for len(q.spare) > 0 {
		p := q.spare[0]
		q.spare = slices.Delete(q.spare, 0, 1)
		if p.size == s {
			return p
		}
	}
	return newPicture(s)
}
