package protect

import (
	"encoding/binary"
	"errors"

	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"
)

const (
	// rtpWindow is the SRTP replay window, in packets. OBS retransmits lost packets with
	// their original sequence numbers, and the usual window of 64 would reject most of
	// them.
	rtpWindow  = windowBits
	rtcpWindow = 64

	maxRTPIndex   = 1<<48 - 1
	sequenceCycle = 1 << 16

	// maxStreams limits a sender's RTP and RTCP streams together, because each needs a
	// replay window. Real publishers use fewer than twenty.
	maxStreams = 64
)

// ErrTooManyStreams is returned for an authentic packet with one SSRC too many.
var ErrTooManyStreams = errors.New("protect: too many SSRCs")

var (
	errForgedRTP = errors.New("protect: SRTP: authentication failed")
	errCryptex   = errors.New("protect: SRTP: encrypted header extensions were not negotiated")
	errReplayed  = errors.New("protect: replayed or too old")
)

// A Decrypter authenticates and decrypts the packets of one sender, and rejects replays.
// Only an authentic packet changes its state. It is not safe for concurrent use.
type Decrypter struct {
	rtp                     RTPCipher
	rtcp                    RTCPCipher
	rtpStreams, rtcpStreams []streamState
	encrypted               []byte // a copy of a stream's first packet, for further attempts
	isResumed               bool
}

// streamState is the state of one SSRC.
type streamState struct {
	ssrc   uint32
	window *replayWindow
}

// NewDecrypter returns a Decrypter for the sender's master key and salt.
func NewDecrypter(profile srtp.ProtectionProfile, key, salt []byte) (*Decrypter, error) {
	rtpCipher, err := NewRTPCipher(profile, key, salt)
	if err != nil {
		return nil, err
	}
	rtcpCipher, err := NewRTCPCipher(profile, key, salt)
	if err != nil {
		return nil, err
	}
	return &Decrypter{rtp: rtpCipher, rtcp: rtcpCipher}, nil
}

// DecryptRTP decrypts a packet in place and returns it without its tag. The caller has
// parsed packet[:headerLen] into h. After an error, the rest of packet is undefined.
func (d *Decrypter) DecryptRTP(packet []byte, h *rtp.Header, headerLen int) ([]byte, error) {
	if h.Extension && (h.ExtensionProfile == rtp.CryptexProfileOneByte || h.ExtensionProfile == rtp.CryptexProfileTwoByte) {
		return nil, errCryptex // RFC 9335
	}
	w := findWindow(d.rtpStreams, h.SSRC)
	index, attempts := d.guessIndex(w, h.SequenceNumber)
	if index > maxRTPIndex || w != nil && !w.allows(index, rtpWindow) {
		return nil, errReplayed
	}
	if attempts > 1 {
		d.encrypted = append(d.encrypted[:0], packet...)
	}
	n, ok := d.rtp.decrypt(packet, headerLen, h.SSRC, index)
	for ; !ok && attempts > 1; attempts-- {
		index += sequenceCycle
		copy(packet, d.encrypted)
		n, ok = d.rtp.decrypt(packet, headerLen, h.SSRC, index)
	}
	if !ok {
		return nil, errForgedRTP
	}
	if w == nil {
		w = d.addWindow(&d.rtpStreams, h.SSRC)
		if w == nil {
			return nil, ErrTooManyStreams
		}
	}
	w.add(index)
	return packet[:n], nil
}

// DecryptRTCP decrypts a compound packet in place and returns it without its trailer.
// After an error, packet is undefined. Unencrypted packets are rejected, as WebRTC
// requires (RFC 8827 section 6.5).
func (d *Decrypter) DecryptRTCP(packet []byte) ([]byte, error) {
	plain, index, err := d.rtcp.DecryptRTCP(packet)
	if err != nil {
		return nil, err
	}
	ssrc := binary.BigEndian.Uint32(plain[4:])
	w := findWindow(d.rtcpStreams, ssrc)
	if w == nil {
		w = d.addWindow(&d.rtcpStreams, ssrc)
		if w == nil {
			return nil, ErrTooManyStreams
		}
	}
	if !w.allows(uint64(index), rtcpWindow) {
		return nil, errReplayed
	}
	w.add(uint64(index))
	return plain, nil
}

// estimateIndex returns the index with sequence number seq that is closest to highest
// (RFC 3711 appendix A).
func estimateIndex(highest uint64, seq uint16) uint64 {
	const half, cycle = sequenceCycle / 2, sequenceCycle
	index := highest&^(cycle-1) | uint64(seq)
	switch {
	case index > highest+half && index >= cycle:
		return index - cycle
	case index+half < highest:
		return index + cycle
	}
	return index
}

// findWindow returns the replay window of an SSRC, or nil if it is new.
func findWindow(streams []streamState, ssrc uint32) *replayWindow {
	for _, s := range streams {
		if s.ssrc == ssrc {
			return s.window
		}
	}
	return nil
}

// addWindow adds a stream to list and returns its window, or nil if there are too many.
func (d *Decrypter) addWindow(list *[]streamState, ssrc uint32) *replayWindow {
	if len(d.rtpStreams)+len(d.rtcpStreams) == maxStreams {
		return nil
	}
	w := new(replayWindow)
	*list = append(*list, streamState{ssrc, w})
	return w
}
