package auth

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/argon2"
	"golang.org/x/text/unicode/norm"
)

// MaxPassword is the longest password, in bytes.
const MaxPassword = 1024

// The argon2id parameters, from the OWASP Password Storage Cheat Sheet. One hash takes
// 19 MiB and some tens of milliseconds.
const (
	costMemory  = 19 << 10 // KiB
	costPasses  = 2
	costThreads = 1
	saltSize    = 16
	digestSize  = 32
)

// Limits on the parameters of a stored hash, which comes from a file or another node.
const (
	maxMemory  = 64 << 10 // KiB
	maxPasses  = 8
	maxThreads = 4
	maxHash    = 256 // characters
)

// hashSlots limits concurrent hash computations, to cap their memory and leave CPU for
// media.
var hashSlots = make(chan struct{}, 2)

// ErrPassword is returned for a password that cannot be set.
var ErrPassword = fmt.Errorf("auth: a password must have 1 to %d bytes", MaxPassword)

var errHash = errors.New("auth: invalid password hash")

// phc is a hash in PHC string format: $argon2id$v=19$m=...,t=...,p=...$salt$digest.
type phc struct {
	memory, passes uint32
	threads        uint8
	salt, digest   []byte
}

// HashPassword returns the argon2id hash of a password in PHC format. It waits for a
// free slot until ctx is done.
func HashPassword(ctx context.Context, password string) (string, error) {
	if password == "" || len(password) > MaxPassword {
		return "", ErrPassword
	}
	// CheckPassword tries both normal forms. Keeping either lets older nodes, which compare
	// bytes, accept the password as it was set.
	if !norm.NFD.IsNormalString(password) {
		password = norm.NFC.String(password)
	}
	h := newPHC()
	_, _ = rand.Read(h.salt) // never fails
	digest, err := h.compute(ctx, password)
	if err != nil {
		return "", err
	}
	h.digest = digest
	return h.String(), nil
}

// CheckPassword reports whether password matches hash, as it is or in Unicode's NFC or
// NFD: systems differ in whether they type "é" as one code point or two.
//
// For an empty hash it returns false after the same amount of work, so that timing does
// not reveal whether a password is set. It waits for a free slot until ctx is done. The
// error is that of ctx, or reports an invalid hash. No hash was computed then.
func CheckPassword(ctx context.Context, hash, password string) (bool, error) {
	h, possible := newPHC(), hash != "" && password != "" && len(password) <= MaxPassword
	if hash != "" {
		var err error
		if h, err = parsePHC(hash); err != nil {
			return false, err
		}
	}
	password = password[:min(len(password), MaxPassword)]
	if err := takeHashSlot(ctx); err != nil {
		return false, err
	}
	defer func() { <-hashSlots }()
	for _, spelling := range slices.Compact([]string{norm.NFC.String(password), password, norm.NFD.String(password)}) {
		if subtle.ConstantTimeCompare(h.derive(spelling), h.digest) == 1 && possible {
			return true, nil
		}
	}
	return false, nil
}

// newPHC returns a hash with the default parameters and a zero salt and digest.
func newPHC() phc {
	return phc{memory: costMemory, passes: costPasses, threads: costThreads, salt: make([]byte, saltSize), digest: make([]byte, digestSize)}
}

// compute waits for a slot and returns the digest of password.
func (h *phc) compute(ctx context.Context, password string) ([]byte, error) {
	if err := takeHashSlot(ctx); err != nil {
		return nil, err
	}
	defer func() { <-hashSlots }()
	return h.derive(password), nil
}

// takeHashSlot waits for one of hashSlots, in the order of arrival.
func takeHashSlot(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("auth: hash a password: %w", err)
	}
	select {
	case hashSlots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("auth: hash a password: %w", ctx.Err())
	}
}

// derive returns the digest of password. The caller holds a slot.
func (h *phc) derive(password string) []byte {
	return argon2.IDKey([]byte(password), h.salt, h.passes, h.memory, h.threads, uint32(len(h.digest)))
}

func (h *phc) String() string {
	return fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$%s$%s", argon2.Version, h.memory, h.passes, h.threads,
		base64.RawStdEncoding.EncodeToString(h.salt), base64.RawStdEncoding.EncodeToString(h.digest))
}

// parsePHC parses a hash. It accepts only the canonical form that String produces.
func parsePHC(text string) (h phc, err error) {
	fields := strings.Split(text, "$")
	if len(text) > maxHash || len(fields) != 6 || fields[0] != "" || fields[1] != "argon2id" || fields[2] != fmt.Sprintf("v=%d", argon2.Version) {
		return phc{}, errHash
	}
	if _, err := fmt.Sscanf(fields[3], "m=%d,t=%d,p=%d", &h.memory, &h.passes, &h.threads); err != nil {
		return phc{}, errHash
	}
	encoding := base64.RawStdEncoding.Strict()
	var saltErr, digestErr error
	h.salt, saltErr = encoding.DecodeString(fields[4])
	h.digest, digestErr = encoding.DecodeString(fields[5])
	if saltErr != nil || digestErr != nil || !h.isWithinLimits() || h.String() != text {
		return phc{}, errHash
	}
	return h, nil
}

func (h *phc) isWithinLimits() bool {
	return h.threads >= 1 && h.threads <= maxThreads &&
		h.passes >= 1 && h.passes <= maxPasses &&
		h.memory >= 8*uint32(h.threads) && h.memory <= maxMemory &&
		len(h.salt) >= 8 && len(h.salt) <= 64 && len(h.digest) >= 16 && len(h.digest) <= 64
}
