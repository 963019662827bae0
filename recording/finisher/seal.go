package finisher

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
)

const (
	// blockSize is the number of bytes that each link of the chain covers.
	blockSize = 1 << 20
	// linkSize is the number of hash bytes kept in a link. Links only locate damage;
	// the hash of the whole file proves integrity.
	linkSize = 12
)

// Seal holds the size and hashes against which a file is verified.
type Seal struct {
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"` // in hexadecimal
	// Chain has one link per MiB. A link is the base64 encoding of the first 12 bytes
	// of the SHA-256 of the previous link's text followed by the block.
	Chain []string `json:"chain,omitempty"`
}

// SealOf reads a file and returns its Seal.
func SealOf(file io.Reader) (Seal, error) {
	w := newHasher(nil)
	if _, err := io.Copy(w, file); err != nil {
		return Seal{}, fmt.Errorf("finisher: %w", err)
	}
	return w.finish(), nil
}

// Span is the byte range [From, To) of a file.
type Span struct{ From, To int64 }

// Compare reads a file and returns its SHA-256 and the ranges in which it differs from
// s. There are no ranges if the file matches.
func (s *Seal) Compare(file io.Reader) (sum string, differs []Span, err error) {
	w := newHasher(s.Chain)
	if _, err := io.Copy(w, file); err != nil {
		return "", nil, fmt.Errorf("finisher: %w", err)
	}
	found := w.finish()
	if found.SHA256 == s.SHA256 {
		return found.SHA256, nil, nil
	}
	size := max(s.Bytes, found.Bytes)
	for i := range max(len(s.Chain), len(found.Chain)) {
		block := Span{int64(i) * blockSize, min(int64(i+1)*blockSize, size)}
		switch n := len(differs); {
		case i < len(s.Chain) && i < len(found.Chain) && s.Chain[i] == found.Chain[i]:
		case n > 0 && differs[n-1].To == block.From:
			differs[n-1].To = block.To
		default:
			differs = append(differs, block)
		}
	}
	if differs == nil { // the chain matches, so the Seal itself was altered
		differs = []Span{{0, size}}
	}
	return found.SHA256, differs, nil
}

// hasher computes the Seal of the data written to it.
type hasher struct {
	Seal
	whole, block hash.Hash
	// expected is the chain that the file should have. Each block is hashed with the
	// expected previous link, so that damage in one block does not affect the links
	// after it.
	expected []string
}

func newHasher(expected []string) *hasher {
	return &hasher{whole: sha256.New(), block: sha256.New(), expected: expected}
}

func (s *hasher) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		n := min(int64(len(rest)), blockSize-s.Bytes%blockSize)
		s.block.Write(rest[:n])
		s.Bytes, rest = s.Bytes+n, rest[n:]
		if s.Bytes%blockSize == 0 {
			s.link()
		}
	}
	return s.whole.Write(b)
}

func (s *hasher) link() {
	link := base64.StdEncoding.EncodeToString(s.block.Sum(nil)[:linkSize])
	s.Chain = append(s.Chain, link)
	if len(s.Chain) <= len(s.expected) {
		link = s.expected[len(s.Chain)-1]
	}
	s.block.Reset()
	s.block.Write([]byte(link))
}

func (s *hasher) finish() Seal {
	if s.Bytes%blockSize != 0 {
		s.link()
	}
	s.SHA256 = hex.EncodeToString(s.whole.Sum(nil))
	return s.Seal
}
