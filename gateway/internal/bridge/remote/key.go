package remote

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/text"
)

const minKeySize = 32 // bytes

var errKey = errors.New("--secret-key-file is not the one that encrypted the URL")

// Key encrypts stored endpoints. A nil *Key stores them as they are.
type Key struct{ aead cipher.AEAD }

// LoadKey reads a file with a binary or textual secret. It returns nil for the path "".
func LoadKey(path string) (*Key, error) {
	if path == "" {
		return nil, nil
	}
	secret, err := bounded.ReadFile(path, bounded.MaxKey)
	if err != nil {
		return nil, err
	}
	if err := text.CheckSecret(secret); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if s, isText := text.Secret(secret); isText {
		secret = []byte(s)
	}
	if len(secret) < minKeySize {
		return nil, fmt.Errorf("%s: want a secret of at least %d bytes, such as the output of: openssl rand -hex 32", path, minKeySize)
	}
	key, err := hkdf.Key(sha256.New, secret, nil, "sluice sources and destinations", chacha20poly1305.KeySize)
	if err != nil {
		return nil, err
	}
	aead, err := chacha20poly1305.NewX(key)
	return &Key{aead}, err
}

// additionalData binds a sealed endpoint to its place in the registry.
func (id ID) additionalData() []byte { return []byte(string(id.Kind) + "/" + id.Room + "/" + id.Name) }

// seal replaces r.Endpoint with r.Sealed.
func (k *Key) seal(r *record) error {
	if k == nil {
		return nil
	}
	plain, err := json.Marshal(r.Endpoint) //nolint:gosec // encrypted below
	if err != nil {
		return err
	}
	nonce := make([]byte, chacha20poly1305.NonceSizeX)
	_, _ = rand.Read(nonce) // never fails
	r.Endpoint, r.Sealed = Endpoint{}, k.aead.Seal(nonce, nonce, plain, r.id.additionalData())
	return nil
}

// open returns the endpoint of a record, or errKey.
func (k *Key) open(r record) (e Endpoint, err error) {
	const n = chacha20poly1305.NonceSizeX
	if r.Sealed == nil {
		return r.Endpoint, nil
	}
	if k == nil || len(r.Sealed) < n {
		return e, errKey
	}
	plain, err := k.aead.Open(nil, r.Sealed[:n], r.Sealed[n:], r.id.additionalData())
	if err != nil || json.Unmarshal(plain, &e) != nil {
		return Endpoint{}, errKey
	}
	return e, nil
}
