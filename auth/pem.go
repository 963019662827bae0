package auth

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/text"
)

// Limits on a key file.
const (
	minSecret  = 32 // bytes; RFC 7518 section 3.2 requires the hash size of HS256
	maxKeyFile = 64 << 10
	maxPEMKeys = 16
	minRSABits = 2048 // RFC 7518 section 3.3
	maxRSABits = 8192 // larger keys only cost time
)

const pemBegin = "-----BEGIN "

// ParseKeys reads a key file: one or several PEM blocks, public or private keys (RSA, ECDSA on
// P-256, Ed25519), or else a secret. A public key in another
// usual form is refused, because anyone could sign tokens if it were used as a secret.
//
// The secret that signs is the file's exact content, without its final line ending. If
// the file's text differs from that, by its encoding, comments, quotes or white space,
// the text verifies too. So does each line of a file with several secrets, and then the first signs.
func ParseKeys(file []byte) (*Keys, error) {
	switch {
	case len(file) > maxKeyFile:
		return nil, fmt.Errorf("auth: the key file is larger than %d KiB", maxKeyFile>>10)
	case bytes.Contains(text.ASCII(file), []byte(pemBegin)):
		return parsePEM(file)
	}
	return parseSecret(file)
}

var errEncodedKey = errors.New("this is an encoded or wrapped key, which cannot be an HMAC secret: save it as plain PEM, with its BEGIN and END lines")

func parseSecret(file []byte) (*Keys, error) {
	if err := cmp.Or(checkNotKeyFile(file), text.CheckSecret(file)); err != nil {
		return nil, fmt.Errorf("auth: %w", err)
	}
	secret := bytes.TrimSuffix(bytes.TrimSuffix(file, []byte("\n")), []byte("\r"))
	if len(secret) < minSecret {
		return nil, fmt.Errorf("auth: the secret has %d bytes and needs %d: generate one with `openssl rand -hex 32`", len(secret), minSecret)
	}
	secret = bytes.Clone(secret)
	whole := newKey(hs256, secret)
	whole.signer = secret
	k := &Keys{keys: []key{whole}}
	plain, isText := text.Secret(file)
	switch {
	case !isText || plain == string(secret):
	case containsKey([]byte(plain)): // comments between its lines hid the key
		return nil, fmt.Errorf("auth: %w", errEncodedKey)
	case len(plain) < minSecret || checkNotKeyFile([]byte(plain)) != nil:
		k.warning = fmt.Sprintf("the file has no secret of %d bytes apart from its comments, quotes, white space and encoding, so these count as part of the secret", minSecret)
	default:
		k.keys = append(k.keys, newKey(hs256, []byte(plain)))
		k.warning = "the file has comments, quotes, white space or an encoding around the secret: tokens verify with the secret alone or with the file's exact bytes, which sluice token signs with"
	}
	return k.withSecretsOf(plain)
}

// withSecretsOf adds each line of a file's text as a secret, of which the first signs. It adds none
// unless each is long enough: otherwise they are parts of one secret, and anyone might guess some.
func (k *Keys) withSecretsOf(plain string) (*Keys, error) {
	lines := strings.Split(plain, "\n")
	isShort := func(line string) bool { return len(line) < minSecret }
	switch {
	case len(lines) < 2:
		return k, nil
	case slices.ContainsFunc(lines, isShort):
		k.warning = cmp.Or(k.warning, fmt.Sprintf("the lines of the file form one secret: to be several, each needs %d bytes", minSecret))
		return k, nil
	case len(lines) > maxPEMKeys:
		return nil, fmt.Errorf("auth: the key file has more than %d secrets", maxPEMKeys)
	}
	var secrets []key
	for _, line := range lines {
		if err := checkNotKeyFile([]byte(line)); err != nil {
			return nil, fmt.Errorf("auth: %w", err)
		}
		secrets = append(secrets, newKey(hs256, []byte(line)))
	}
	secrets[0].signer = []byte(lines[0])
	return &Keys{keys: append(secrets, k.keys...)}, nil
}

// Warning describes how the file differs from a plain secret, or returns "".
func (k *Keys) Warning() string { return k.warning }

// checkNotKeyFile returns an error with advice if file is a key or an archive, which
// must not be used as a secret.
func checkNotKeyFile(file []byte) error {
	content := strings.TrimSpace(string(file))
	for _, prefix := range []string{"ssh-", "ecdsa-sha2-", "sk-ssh-", "sk-ecdsa-"} {
		if strings.HasPrefix(content, prefix) {
			return errors.New("this is an SSH key: convert it to PEM with `ssh-keygen -e -m PKCS8 -f FILE`")
		}
	}
	if strings.HasPrefix(content, "{") && (strings.Contains(content, `"kty"`) || strings.Contains(content, `"keys"`)) {
		return errors.New("this is a JSON Web Key: serve it at a URL and set auth-jwks, or convert it to PEM")
	}
	for _, magic := range []string{"PK\x03\x04", "\xfd7zXZ", "7z\xbc\xaf", "BZh91AY", "\x28\xb5\x2f\xfd"} { // zip, xz, 7z, bzip2, zstd
		if strings.HasPrefix(content, magic) {
			return errors.New("this is a compressed file: unpack it")
		}
	}
	if containsBinaryKey(file) {
		return errors.New("this is a binary public key: convert it to PEM with `openssl pkey -pubin -inform DER`")
	}
	if containsKey(file) {
		return errEncodedKey
	}
	return nil
}

func parsePEM(file []byte) (*Keys, error) {
	file, err := text.PEM(file)
	if err != nil {
		return nil, fmt.Errorf("auth: %w", err)
	}
	k := &Keys{}
	for n := 1; ; n++ {
		block, rest := pem.Decode(file)
		if block == nil {
			break
		}
		file = rest
		if block.Type == "EC PARAMETERS" {
			continue // openssl writes these before a private key, which repeats them
		}
		key, err := parseBlock(block)
		if err != nil {
			return nil, fmt.Errorf("auth: PEM block %d: %w", n, err)
		}
		k.keys = append(k.keys, key)
		if len(k.keys) > maxPEMKeys {
			return nil, fmt.Errorf("auth: the key file has more than %d keys", maxPEMKeys)
		}
	}
	if len(k.keys) == 0 || bytes.Contains(file, []byte(pemBegin)) {
		return nil, errors.New("auth: the key file has a PEM block that cannot be read")
	}
	return k, nil
}

func parseBlock(block *pem.Block) (key, error) {
	var parsed any
	var err error
	switch block.Type {
	case "PUBLIC KEY":
		parsed, err = x509.ParsePKIXPublicKey(block.Bytes)
	case "RSA PUBLIC KEY":
		parsed, err = x509.ParsePKCS1PublicKey(block.Bytes)
	case "PRIVATE KEY":
		parsed, err = x509.ParsePKCS8PrivateKey(block.Bytes)
	case "RSA PRIVATE KEY":
		parsed, err = x509.ParsePKCS1PrivateKey(block.Bytes)
	case "EC PRIVATE KEY":
		parsed, err = x509.ParseECPrivateKey(block.Bytes)
	case "CERTIFICATE":
		return key{}, errors.New("this is a certificate, not a key: extract its key with `openssl x509 -pubkey -noout -in FILE`")
	case "ENCRYPTED PRIVATE KEY":
		return key{}, errors.New("the key is encrypted: decrypt it with `openssl pkey -in FILE`, or use its public key")
	default:
		return key{}, errors.New("neither a public nor a private key")
	}
	if err != nil {
		return key{}, errors.New("the key cannot be read") // the parser's error may reveal secret parts
	}
	private, ok := parsed.(crypto.Signer)
	if !ok {
		return publicKey(parsed)
	}
	k, err := publicKey(private.Public())
	k.signer = private
	return k, err
}

// publicKey returns public with the algorithm that it verifies, or an error if it is
// not supported.
func publicKey(public any) (key, error) {
	switch p := public.(type) {
	case *rsa.PublicKey:
		if bits := p.N.BitLen(); bits < minRSABits || bits > maxRSABits {
			return key{}, fmt.Errorf("an RSA key must have %d to %d bits, this one has %d", minRSABits, maxRSABits, bits)
		}
		return newKey(rs256, p), nil
	case *ecdsa.PublicKey:
		if p.Curve != elliptic.P256() {
			return key{}, errors.New("an ECDSA key must use P-256")
		}
		return newKey(es256, p), nil
	case ed25519.PublicKey:
		return newKey(edDSA, p), nil
	default:
		return key{}, errors.New("a key must be RSA, ECDSA on P-256 or Ed25519")
	}
}
