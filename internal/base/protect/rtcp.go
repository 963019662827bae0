package protect

import (
	"crypto/hmac"
	"encoding/binary"
	"errors"

	"github.com/pion/srtp/v3"
)

// Errors for rejected SRTCP packets.
var (
	errShortRTCP  = errors.New("protect: SRTCP: too short")
	errClearRTCP  = errors.New("protect: SRTCP: not encrypted")
	errForgedRTCP = errors.New("protect: SRTCP: authentication failed")
)

const (
	rtcpHeader = 8       // in the clear: common header and sender SSRC
	rtcpIndex  = 4       // E flag and index at, or near, the end
	encrypted  = 1 << 31 // the E flag
)

// RTCPOverhead is the most bytes that an RTCPCipher adds to a packet.
const RTCPOverhead = rtcpIndex + MaxOverhead

// An RTCPCipher encrypts or decrypts SRTCP packets (RFC 3711 section 3.4, RFC 7714
// section 9). A session has one for each direction. It does not allocate and is not
// safe for concurrent use.
type RTCPCipher interface {
	// EncryptRTCP encrypts a compound packet in place and returns the result. plain
	// must have RTCPOverhead bytes of spare capacity. An index of an SSRC must not be
	// used twice.
	EncryptRTCP(plain []byte, index uint32) []byte
	// DecryptRTCP authenticates a datagram and decrypts it in place. plain is a prefix
	// of datagram. The rest of datagram, or all of it after an error, is undefined.
	DecryptRTCP(datagram []byte) (plain []byte, index uint32, err error)
}

// NewRTCPCipher returns the cipher for one direction from its master key and salt.
func NewRTCPCipher(profile srtp.ProtectionProfile, key, salt []byte) (RTCPCipher, error) {
	if err := checkKeys(profile, key, salt); err != nil {
		return nil, err
	}
	if profile == srtp.ProtectionProfileAes128CmHmacSha1_80 {
		c, err := newCMCipher(key, salt, labelRTCP)
		if err != nil {
			return nil, err
		}
		return &cmRTCP{cmCipher: c}, nil
	}
	g, err := newGCMCipher(key, salt, labelRTCP)
	if err != nil {
		return nil, err
	}
	return &gcmRTCP{gcmCipher: g}, nil
}

// gcmRTCP is the RTCP half of AEAD_AES_128_GCM and AEAD_AES_256_GCM.
type gcmRTCP struct {
	*gcmCipher
	aad [rtcpHeader + rtcpIndex]byte
}

// prepare sets the nonce and the additional authenticated data: the header and the
// trailing word with the E flag and index (RFC 7714 section 9).
func (g *gcmRTCP) prepare(header []byte, word uint32) {
	g.nonce(binary.BigEndian.Uint32(header[4:]), uint64(word&^encrypted))
	copy(g.aad[:], header[:rtcpHeader])
	binary.BigEndian.PutUint32(g.aad[rtcpHeader:], word)
}

// EncryptRTCP implements RTCPCipher.
func (g *gcmRTCP) EncryptRTCP(plain []byte, index uint32) []byte {
	g.prepare(plain, encrypted|index)
	packet := g.aead.Seal(plain[:rtcpHeader], g.iv[:], plain[rtcpHeader:], g.aad[:])
	return append(packet, g.aad[rtcpHeader:]...)
}

// DecryptRTCP implements RTCPCipher.
func (g *gcmRTCP) DecryptRTCP(datagram []byte) ([]byte, uint32, error) {
	end := len(datagram) - rtcpIndex
	if end < rtcpHeader+g.aead.Overhead() {
		return nil, 0, errShortRTCP
	}
	word := binary.BigEndian.Uint32(datagram[end:])
	if word&encrypted == 0 {
		return nil, 0, errClearRTCP
	}
	g.prepare(datagram, word)
	body, err := g.aead.Open(datagram[rtcpHeader:rtcpHeader], g.iv[:], datagram[rtcpHeader:end], g.aad[:])
	if err != nil {
		return nil, 0, errForgedRTCP
	}
	return datagram[:rtcpHeader+len(body)], word &^ encrypted, nil
}

// cmRTCP is the RTCP half of AES_CM_128_HMAC_SHA1_80.
type cmRTCP struct{ *cmCipher }

// EncryptRTCP implements RTCPCipher. RFC 3711 section 3.4: E flag and index come
// before the tag, which covers them.
func (c *cmRTCP) EncryptRTCP(plain []byte, index uint32) []byte {
	c.crypt(plain[rtcpHeader:], plain[rtcpHeader:], binary.BigEndian.Uint32(plain[4:]), uint64(index))
	packet := binary.BigEndian.AppendUint32(plain, encrypted|index)
	return append(packet, c.sum(packet, nil)...)
}

// DecryptRTCP implements RTCPCipher.
func (c *cmRTCP) DecryptRTCP(datagram []byte) ([]byte, uint32, error) {
	tag := len(datagram) - cmTag
	end := tag - rtcpIndex
	if end < rtcpHeader {
		return nil, 0, errShortRTCP
	}
	if !hmac.Equal(c.sum(datagram[:tag], nil), datagram[tag:]) {
		return nil, 0, errForgedRTCP
	}
	word := binary.BigEndian.Uint32(datagram[end:])
	if word&encrypted == 0 {
		return nil, 0, errClearRTCP
	}
	index := word &^ encrypted
	c.crypt(datagram[rtcpHeader:end], datagram[rtcpHeader:end], binary.BigEndian.Uint32(datagram[4:]), uint64(index))
	return datagram[:end], index, nil
}
