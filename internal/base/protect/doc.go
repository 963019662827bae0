// Package protect implements the SRTP and SRTCP profiles that the gateway negotiates:
// AEAD_AES_128_GCM and AEAD_AES_256_GCM (RFC 7714), and AES_CM_128_HMAC_SHA1_80 (RFC 3711).
// It does not allocate per packet.
//
// The ciphers keep no state between packets. A Decrypter adds the rollover counters and
// replay windows that a receiver needs.
package protect
