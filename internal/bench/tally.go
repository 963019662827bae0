package bench

// tallyWindow is how far behind the highest number a tally can distinguish a duplicate
// from a late arrival. It is about two seconds of video.
const tallyWindow = 512

// tally counts the gaps in a series of consecutive numbers. A late number fills its
// gap, and a duplicate counts once.
type tally struct {
	started          bool
	first, high      uint64
	got              uint64 // distinct numbers since first
	total            uint64 // distinct numbers in all series
	before           uint64 // missing in earlier series
	late, duplicates uint64
	seen             [tallyWindow / 64]uint64 // a bit for each number in the window
}

// add records a received number.
func (t *tally) add(n uint64) {
	switch {
	case !t.started:
		t.started, t.first, t.high = true, n, n
		t.seen = [tallyWindow / 64]uint64{}
	case n > t.high:
		for k := t.high + 1; k < n && k <= t.high+tallyWindow; k++ {
			t.seen[k/64%uint64(len(t.seen))] &^= 1 << (k % 64)
		}
		t.high = n
	case t.high-n < tallyWindow && t.has(n):
		t.duplicates++
		return
	default:
		t.late++
		t.first = min(t.first, n)
	}
	t.got++
	t.total++
	t.seen[n/64%uint64(len(t.seen))] |= 1 << (n % 64)
}

func (t *tally) has(n uint64) bool {
	return n >= t.first && t.seen[n/64%uint64(len(t.seen))]&(1<<(n%64)) != 0
}

// restart starts a new series, which may begin at any number.
func (t *tally) restart() {
	t.before, t.got, t.started = t.missing(), 0, false
}

// missing returns how many numbers up to the highest have not arrived.
func (t *tally) missing() uint64 {
	if !t.started {
		return t.before
	}
	return t.before + t.high - t.first + 1 - t.got
}

// sequence is a tally of RTP sequence numbers that restarts when the SSRC changes.
type sequence struct {
	tally
	ssrc uint32
}

// add records the SSRC and sequence number of a packet.
func (s *sequence) add(ssrc uint32, number uint16) {
	if s.started && s.ssrc != ssrc {
		s.restart()
	}
	s.ssrc = ssrc
	if !s.started {
		s.tally.add(1<<16 | uint64(number)) // the offset leaves room for earlier numbers
		return
	}
	s.tally.add(s.high + uint64(int64(int16(number-uint16(s.high)))))
}
