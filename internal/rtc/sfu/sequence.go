package sfu

// maxDropout is the largest forward jump in sequence numbers that is accepted without
// confirmation (RFC 3550 appendix A.1).
const maxDropout = 3000

// unwrapResult classifies a sequence number.
type unwrapResult int

const (
	accepted  unwrapResult = iota
	suspended              // a large jump, accepted only if the next packet follows it
	restarted              // the jump is confirmed: the suspended packet starts a new sequence; call unwrap again
)

// seqUnwrapper extends 16-bit sequence numbers to 64 bits as in RFC 3550 appendix A.1,
// but tolerates later packets, to allow for retransmissions.
type seqUnwrapper struct {
	maxMisorder uint16 // how far behind highest a late packet may be
	started     bool
	highest     uint64
	waiting     bool   // a jump was seen
	next        uint16 // the number that would confirm it
}

// unwrap returns the extended form of n. The first number is offset so that no result
// is below 1<<16.
func (s *seqUnwrapper) unwrap(n uint16) (uint64, unwrapResult) {
	if !s.started {
		s.started = true
		s.highest = 2<<16 | uint64(n)
		return s.highest, accepted
	}
	ahead := n - uint16(s.highest)
	behind := -ahead
	switch {
	case ahead < maxDropout:
		s.waiting = false
		s.highest += uint64(ahead)
		return s.highest, accepted
	case behind < s.maxMisorder:
		return s.highest - uint64(behind), accepted
	case s.waiting && n == s.next:
		s.waiting = false
		// Skip far enough ahead that old and new sequence numbers cannot be confused.
		s.highest = (s.highest>>16+2)<<16 | uint64(n-1)
		return s.highest, restarted
	default:
		s.waiting, s.next = true, n+1
		return 0, suspended
	}
}
