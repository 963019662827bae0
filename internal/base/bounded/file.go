// Package bounded reads the files that flags and commands name, with a limit
// on their size and in any form that package text accepts.
package bounded

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/sluicemedia/sluice/internal/base/osfile"
	"github.com/sluicemedia/sluice/internal/base/text"
)

// Size limits, in bytes.
const (
	MaxKey    = 64 << 10     // a JWT key file or a single token
	MaxConfig = 1 << 20      // the configuration file
	MaxList   = text.MaxSize // certificates with their keys, and lists of tokens, secrets or servers
)

// ReadFile returns the contents of a file of at most limit bytes. It does not
// rely on the reported size, so it also bounds pipes and devices. Every error
// names the path.
func ReadFile(path string, limit int) ([]byte, error) {
	f, err := osfile.Open(path)
	if err != nil {
		if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
			if absolute, err := filepath.Abs(path); err == nil { // the working directory is often not the expected one
				pathErr.Path = absolute
			}
		}
		return nil, err
	}
	defer func() { _ = f.Close() }() // read-only
	data, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	if len(data) > limit {
		return nil, fmt.Errorf("%s is larger than %d KiB", path, limit>>10)
	}
	return data, nil
}

// ReadPEM returns a file of certificates or keys in the form that encoding/pem reads.
func ReadPEM(path string) ([]byte, error) { return parseFile(path, MaxList, text.PEM) }

// ReadToken returns the token in a file, or "" if there is none.
func ReadToken(path string) (string, error) { return parseFile(path, MaxKey, text.Token) }

func parseFile[T any](path string, limit int, parse func([]byte) (T, error)) (parsed T, err error) {
	data, err := ReadFile(path, limit)
	if err != nil {
		return parsed, err
	}
	if parsed, err = parse(data); err != nil {
		return parsed, fmt.Errorf("%s: %w", path, err)
	}
	return parsed, nil
}

// LoadKeyPair is [tls.LoadX509KeyPair] for files that [ReadPEM] accepts.
func LoadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := ReadPEM(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return pair, fmt.Errorf("certificate %s, key %s: %w", certFile, keyFile, err)
	}
	return pair, nil
}
