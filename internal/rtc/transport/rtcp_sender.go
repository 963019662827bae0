package transport

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/pion/rtcp"

	"github.com/sluicemedia/sluice/internal/base/protect"
)

// An SRTCP index has 31 bits, and must not repeat under one key (RFC 3711 section 9.1). The lower half
// belongs to pion, in the process that opened the session. The upper half is divided into ranges, each
// of which lasts for hours and is used by one process at most.
const (
	firstResumedIndex = 1 << 30
	rangeSize         = 1 << 20
	numRanges         = firstResumedIndex / rangeSize
)

var errNoIndex = errors.New("session: no SRTCP index is left")

// A Reserver returns the number of a range that is above last, and above all that earlier processes
// got for the session. It returns only when later processes will know that.
type Reserver func(last uint32) (uint32, error)

// rtcpSender encrypts and sends the feedback for a resumed publisher.
type rtcpSender struct {
	send    func([]byte) (int, error)
	reserve Reserver

	mu        sync.Mutex // guards the fields below
	cipher    protect.RTCPCipher
	number    uint32 // of the range in use
	next, end uint32 // its unused indexes
}

// useRange makes the sender continue at the start of a range.
func (s *rtcpSender) useRange(number uint32) error {
	if number >= numRanges {
		return errNoIndex
	}
	s.number = number
	s.next = firstResumedIndex + number*rangeSize
	s.end = s.next + rangeSize
	return nil
}

// write sends packets in one datagram. After errNoIndex it can send no more.
func (s *rtcpSender) write(packets []rtcp.Packet) error {
	plain, err := rtcp.Marshal(packets)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == s.end {
		number, err := s.reserve(s.number)
		if err != nil {
			return fmt.Errorf("%w: %w", errNoIndex, err)
		}
		if err := s.useRange(number); err != nil {
			return err
		}
	}
	datagram := s.cipher.EncryptRTCP(slices.Grow(plain, protect.RTCPOverhead), s.next)
	s.next++
	_, err = s.send(datagram)
	return err
}
