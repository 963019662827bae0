package egress

import (
	"encoding/binary"
	"errors"

	"github.com/sluicemedia/sluice/internal/base/protect"
)

// Errors for rejected SRTCP packets.
var (
	errReplayed    = errors.New("egress: SRTCP: replayed or too old")
	errManySenders = errors.New("egress: SRTCP: too many sender SSRCs")
)

// maxSenders limits the sender SSRCs of one viewer, because each needs a replay window.
// Browsers use one per media section.
const maxSenders = 8

// incomingRTCP decrypts one viewer's SRTCP packets and rejects replays.
type incomingRTCP struct {
	cipher  protect.RTCPCipher
	senders []replayWindow // at most maxSenders
}

// replayWindow records the indexes received from a sender (RFC 3711 section 3.3.2).
type replayWindow struct {
	ssrc uint32
	high uint32 // highest index
	seen uint64 // bit n is set if index high-n was received
}

// decrypt decrypts a datagram in place.
func (in *incomingRTCP) decrypt(datagram []byte) ([]byte, error) {
	plain, index, err := in.cipher.DecryptRTCP(datagram)
	if err != nil {
		return nil, err
	}
	ssrc := binary.BigEndian.Uint32(plain[4:])
	for i := range in.senders {
		if w := &in.senders[i]; w.ssrc == ssrc {
			if !w.take(index) {
				return nil, errReplayed
			}
			return plain, nil
		}
	}
	if len(in.senders) == maxSenders {
		return nil, errManySenders
	}
	in.senders = append(in.senders, replayWindow{ssrc: ssrc, high: index, seen: 1})
	return plain, nil
}

// take marks index as received. It returns false for a duplicate or an index older than
// the window.
func (w *replayWindow) take(index uint32) bool {
	if index > w.high {
		w.seen = w.seen<<(index-w.high) | 1 // a shift by 64 or more leaves zero
		w.high = index
		return true
	}
	bit := uint64(1) << (w.high - index) // zero when too old
	if bit == 0 || w.seen&bit != 0 {
		return false
	}
	w.seen |= bit
	return true
}
