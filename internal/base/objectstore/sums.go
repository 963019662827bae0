package objectstore

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"io"
	"os"
	"strconv"
	"time"
)

const (
	mib      = 1 << 20
	minPart  = 8 * mib
	maxParts = 9000 // S3 allows 10,000
)

// partSize returns the size of every part of a file except the last.
func partSize(size int64) int64 {
	return max(minPart, (size/maxParts/mib+1)*mib)
}

// fileSums holds the size, modification time and checksums of a file, computed once per
// upload.
type fileSums struct {
	Size    int64
	Changed time.Time
	SHA256  []byte
	Part    int64  // size of each part but the last
	Sums    []byte // concatenated SHA-256 of each part
}

// hashFile computes the fileSums of f.
func hashFile(ctx context.Context, f *os.File) (*fileSums, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return newFileSums(ctx, f, info.Size(), info.ModTime())
}

// newFileSums hashes size bytes of f, as a whole and in parts.
func newFileSums(ctx context.Context, f io.ReaderAt, size int64, changed time.Time) (*fileSums, error) {
	v := &fileSums{Size: size, Changed: changed, Part: partSize(size)}
	whole, part := sha256.New(), sha256.New()
	for n := range v.count() {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		part.Reset()
		if _, err := io.Copy(io.MultiWriter(whole, part), v.part(f, n)); err != nil {
			return nil, err
		}
		v.Sums = part.Sum(v.Sums)
	}
	v.SHA256 = whole.Sum(nil)
	return v, nil
}

// matches reports whether the file's size and modification time are unchanged.
func (v *fileSums) matches(info os.FileInfo) bool {
	return v.Size == info.Size() && v.Changed.Equal(info.ModTime())
}

// count returns the number of parts. An empty file has one part.
func (v *fileSums) count() int { return int(max(1, (v.Size+v.Part-1)/v.Part)) }

// length returns the size of part n, counting from 0.
func (v *fileSums) length(n int) int64 { return min(v.Part, v.Size-int64(n)*v.Part) }

func (v *fileSums) part(f io.ReaderAt, n int) *io.SectionReader {
	return io.NewSectionReader(f, int64(n)*v.Part, v.length(n))
}

func (v *fileSums) sum(n int) []byte { return v.Sums[n*sha256.Size : (n+1)*sha256.Size] }

// composite returns the checksum that S3 gives the object. For several parts it is the
// checksum of their checksums, followed by their number.
func (v *fileSums) composite() string {
	if v.count() == 1 {
		return base64.StdEncoding.EncodeToString(v.SHA256)
	}
	sum := sha256.Sum256(v.Sums)
	return base64.StdEncoding.EncodeToString(sum[:]) + "-" + strconv.Itoa(v.count())
}
