package protect

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha1" //nolint:gosec // HMAC-SHA1 is what the SRTP profile prescribes
	"encoding/binary"
	"fmt"
	"hash"

	"github.com/pion/srtp/v3"
)

// MaxOverhead is the most bytes that an RTPCipher adds to a packet.
const MaxOverhead = 16

// Labels of the key derivation, RFC 3711 section 4.3.1 and 4.3.2.
const (
	labelEncryption     = 0
	labelAuthentication = 1
	labelSalt           = 2
	labelRTCP           = 3 // added to the others
)

// An RTPCipher protects the RTP packets of one direction of a session. It does not
// allocate and is not safe for concurrent use.
//
// Unlike srtp.Context, it takes the packet index (RFC 3711 section 3.3.1) from the
// caller, so that a packet from before a rollover can be retransmitted, and it encrypts
// the shared payload directly into the output buffer. It is also faster for AES_CM.
type RTPCipher interface {
	// Encrypt completes the SRTP packet whose header, including extensions, is already
	// in dst[:header], and returns its length. payload must either start at dst[header]
	// or not overlap dst. dst must have room for the header, payload and overhead. An
	// index of an SSRC must never be used for two different packets.
	Encrypt(dst []byte, header int, payload []byte, ssrc uint32, index uint64) int
	// decrypt authenticates a packet whose header is packet[:header], decrypts it in
	// place and returns its length without the tag. If it returns false, the bytes after
	// the header are undefined.
	decrypt(packet []byte, header int, ssrc uint32, index uint64) (n int, ok bool)
}

// NewRTPCipher returns the cipher for a profile, master key and salt.
func NewRTPCipher(profile srtp.ProtectionProfile, key, salt []byte) (RTPCipher, error) {
	if err := checkKeys(profile, key, salt); err != nil {
		return nil, err
	}
	if profile == srtp.ProtectionProfileAes128CmHmacSha1_80 {
		return newCMCipher(key, salt, 0)
	}
	return newGCMCipher(key, salt, 0)
}

// checkKeys returns an error if the profile is unsupported or the key or salt has the
// wrong length.
func checkKeys(profile srtp.ProtectionProfile, key, salt []byte) error {
	switch profile {
	case srtp.ProtectionProfileAeadAes128Gcm, srtp.ProtectionProfileAeadAes256Gcm,
		srtp.ProtectionProfileAes128CmHmacSha1_80:
	default:
		return fmt.Errorf("protect: SRTP profile %#x is not supported", uint16(profile))
	}
	keyLen, err := profile.KeyLen()
	if err != nil {
		return fmt.Errorf("protect: SRTP keys: %w", err)
	}
	saltLen, err := profile.SaltLen()
	if err != nil {
		return fmt.Errorf("protect: SRTP keys: %w", err)
	}
	if len(key) != keyLen || len(salt) != saltLen {
		return fmt.Errorf("protect: SRTP keys: key of %d and salt of %d bytes, want %d and %d",
			len(key), len(salt), keyLen, saltLen)
	}
	return nil
}

// deriveKey is the AES-CM key derivation of RFC 3711 section 4.3.3 with a key
// derivation rate of zero. RFC 7714 section 11 uses it for GCM too, the salt
// padded with zeros to 14 bytes.
func deriveKey(label byte, key, salt []byte, n int) ([]byte, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("protect: derive key: %w", err)
	}
	var iv [aes.BlockSize]byte
	copy(iv[:14], salt)
	iv[7] ^= label
	out := make([]byte, n)
	cipher.NewCTR(block, iv[:]).XORKeyStream(out, out) //nolint:gosec // the counter comes from the salt
	return out, nil
}

// gcmCipher is AEAD_AES_128_GCM and AEAD_AES_256_GCM, RFC 7714, with the session
// keys of RTP or of RTCP in one direction.
type gcmCipher struct {
	aead     cipher.AEAD
	salt, iv [12]byte
}

func newGCMCipher(key, salt []byte, labels byte) (*gcmCipher, error) {
	sessionKey, err := deriveKey(labels+labelEncryption, key, salt, len(key))
	if err != nil {
		return nil, err
	}
	sessionSalt, err := deriveKey(labels+labelSalt, key, salt, 12)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(sessionKey)
	if err != nil {
		return nil, fmt.Errorf("protect: session keys: %w", err)
	}
	g := &gcmCipher{salt: [12]byte(sessionSalt)}
	g.aead, err = cipher.NewGCM(block)
	if err != nil {
		return nil, fmt.Errorf("protect: session keys: %w", err)
	}
	return g, nil
}

// Encrypt implements RTPCipher. RFC 7714 section 8.1: the nonce is two zero
// bytes, SSRC, rollover counter and sequence number, masked with the salt.
func (g *gcmCipher) Encrypt(dst []byte, header int, payload []byte, ssrc uint32, index uint64) int {
	g.nonce(ssrc, index)
	return header + len(g.aead.Seal(dst[header:header], g.iv[:], payload, dst[:header]))
}

// decrypt implements RTPCipher.
func (g *gcmCipher) decrypt(packet []byte, header int, ssrc uint32, index uint64) (int, bool) {
	g.nonce(ssrc, index)
	payload, err := g.aead.Open(packet[header:header], g.iv[:], packet[header:], packet[:header])
	return header + len(payload), err == nil
}

// nonce sets iv for an index of 48 bits.
func (g *gcmCipher) nonce(ssrc uint32, index uint64) {
	g.iv = g.salt
	xor32(g.iv[2:], ssrc)
	g.iv[6] ^= byte(index >> 40)
	g.iv[7] ^= byte(index >> 32)
	xor32(g.iv[8:], uint32(index))
}

// cmTag is the length of the authentication tag of AES_CM_128_HMAC_SHA1_80.
const cmTag = 10

// cmCipher is AES_CM_128_HMAC_SHA1_80, RFC 3711, with the session keys of RTP or
// of RTCP in one direction.
type cmCipher struct {
	counter  counterMode
	mac      hash.Hash
	salt, iv [aes.BlockSize]byte
	tag      [sha1.Size]byte
	roc      [4]byte
}

func newCMCipher(key, salt []byte, labels byte) (*cmCipher, error) {
	sessionKey, err := deriveKey(labels+labelEncryption, key, salt, len(key))
	if err != nil {
		return nil, err
	}
	authKey, err := deriveKey(labels+labelAuthentication, key, salt, sha1.Size)
	if err != nil {
		return nil, err
	}
	sessionSalt, err := deriveKey(labels+labelSalt, key, salt, 14)
	if err != nil {
		return nil, err
	}
	c := &cmCipher{mac: hmac.New(sha1.New, authKey)}
	copy(c.salt[:], sessionSalt)
	block, err := aes.NewCipher(sessionKey)
	if err != nil {
		return nil, fmt.Errorf("protect: session keys: %w", err)
	}
	c.counter = newCounterMode(block)
	return c, nil
}

// Encrypt implements RTPCipher. RFC 3711 section 4.1.1: the counter starts at
// salt, SSRC and index; section 4.2: the tag covers packet and rollover
// counter.
func (c *cmCipher) Encrypt(dst []byte, header int, payload []byte, ssrc uint32, index uint64) int {
	n := header + len(payload)
	c.crypt(dst[header:n], payload, ssrc, index)
	binary.BigEndian.PutUint32(c.roc[:], uint32(index>>16))
	return n + copy(dst[n:n+cmTag], c.sum(dst[:n], c.roc[:]))
}

// decrypt implements RTPCipher.
func (c *cmCipher) decrypt(packet []byte, header int, ssrc uint32, index uint64) (int, bool) {
	n := len(packet) - cmTag
	binary.BigEndian.PutUint32(c.roc[:], uint32(index>>16))
	if n < header || !hmac.Equal(c.sum(packet[:n], c.roc[:]), packet[n:]) {
		return 0, false
	}
	c.crypt(packet[header:n], packet[header:n], ssrc, index)
	return n, true
}

// crypt encrypts or decrypts src into dst. They must overlap entirely or not at all.
func (c *cmCipher) crypt(dst, src []byte, ssrc uint32, index uint64) {
	c.iv = c.salt
	xor32(c.iv[4:], ssrc)
	c.iv[8] ^= byte(index >> 40)
	c.iv[9] ^= byte(index >> 32)
	xor32(c.iv[10:], uint32(index))
	c.counter.xor(dst, src, &c.iv)
}

// sum returns the authentication tag over a and b. It is valid until the next call.
func (c *cmCipher) sum(a, b []byte) []byte {
	c.mac.Reset()
	_, _ = c.mac.Write(a) // a hash.Hash never returns an error
	_, _ = c.mac.Write(b)
	return c.mac.Sum(c.tag[:0])[:cmTag]
}

// xor32 masks the four bytes at b with v.
func xor32(b []byte, v uint32) {
	binary.BigEndian.PutUint32(b, binary.BigEndian.Uint32(b)^v)
}
