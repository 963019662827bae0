package auth

import (
	"bytes"
	"crypto/ecdh"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"math/big"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/text"
)

// keyMarker matches text that identifies a key format. Each alternative is
// too long to occur by chance in a random secret.
var keyMarker = regexp.MustCompile(strings.Join([]string{
	pemBegin,
	`BEGIN[A-Z0-9 +]{0,10}(PUBLIC.?KEY|CERTIFICATE)`, // PEM with damaged dashes, RFC 4716
	`ssh-(rsa|dss|ed25519)\s*AAAA|\x07ssh-rsa|\x0bssh-ed25519|ecdsa-sha2-nistp`,
	`\bkty[\\"'\s+]*[:=][\\"'\s+]*(RSA|EC|OKP)\b`, // JWK
	`(RSA|EC|DSA)KeyValue`,                        // XML Signature
	`Public-Key:`,                                 // openssl -text
}, "|"))

// containsKey reports whether data holds a public key or a PEM block, directly or in Base64.
func containsKey(data []byte) bool {
	return slices.ContainsFunc(append(base64Decodings(data), data), func(form []byte) bool {
		return keyMarker.Match(text.ASCII(form)) || containsBinaryKey(form)
	})
}

// containsBinaryKey looks at every offset, so it also finds the key inside a
// certificate or key store. It checks structure only, because keys of
// unsupported algorithms are public too.
func containsBinaryKey(data []byte) bool {
	const sequenceTag, pointTag, pointSize = 0x30, 0x04, 65
	for i, tag := range data {
		rest := data[i:]
		if tag == sequenceTag && isDERKey(rest) {
			return true
		}
		if tag == pointTag && len(rest) >= pointSize && !followsPrivateScalar(data[:i]) {
			if _, err := ecdh.P256().NewPublicKey(rest[:pointSize]); err == nil {
				return true
			}
		}
	}
	return false
}

// followsPrivateScalar reports whether prefix ends with the header of the
// publicKey field of an EC private key (RFC 5915). Such a file is secret.
func followsPrivateScalar(prefix []byte) bool {
	return bytes.HasSuffix(prefix, []byte{0xa1, 0x44, 0x03, 0x42, 0x00})
}

func isDERKey(data []byte) bool {
	var info struct {
		Algorithm pkix.AlgorithmIdentifier
		Key       asn1.BitString
	}
	if _, err := asn1.Unmarshal(data, &info); err == nil {
		return len(info.Key.Bytes) >= 32
	}
	var pkcs1 struct {
		N *big.Int
		E int32
	}
	_, err := asn1.Unmarshal(data, &pkcs1)
	return err == nil && pkcs1.N.BitLen() >= 1024
}

var notBase64 = regexp.MustCompile(`\\[rn]|[^A-Za-z0-9+/]`)

// base64Decodings decodes the Base64 characters of data at each alignment, because text before a key
// shifts it. Wrong guesses yield noise, so decoding errors are ignored.
func base64Decodings(data []byte) (all [][]byte) {
	standard := strings.NewReplacer("-", "+", "_", "/").Replace(string(text.ASCII(data)))
	padded := notBase64.ReplaceAllString(standard, "") + "AAAA"
	for skip := range 4 {
		decoded, _ := base64.StdEncoding.DecodeString(padded[skip:])
		all = append(all, decoded)
	}
	return all
}
