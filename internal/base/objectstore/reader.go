package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
)

// Reader is a seekable reader of an object, suitable for [net/http.ServeContent]. It is
// not safe for concurrent use.
type Reader struct {
	Size    int64
	ETag    string // without quotes
	Type    string
	ModTime time.Time

	get   func(from, to int64) (io.ReadCloser, error) // the range is inclusive
	retry func(read func() error) error
	body  io.ReadCloser // nil if no response is open
	at    int64         // offset of the next byte
	left  int64         // bytes remaining in body
}

const window = 8 * mib // bytes per range request; a seek discards the rest

// Open returns a Reader for an object. Its reads also use ctx. If there is no such
// object, the error matches fs.ErrNotExist.
func (s *Store) Open(ctx context.Context, key string) (*Reader, error) {
	retry := func(read func() error) error { return s.cfg.retryRead(ctx, read) }
	var info minio.ObjectInfo
	err := retry(func() (err error) {
		info, err = s.stat(ctx, key, minio.StatObjectOptions{})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", key, err)
	}
	get := func(from, to int64) (io.ReadCloser, error) {
		var opts minio.GetObjectOptions
		if err := opts.SetMatchETag(info.ETag); err != nil {
			return nil, err
		}
		return s.getRange(ctx, key, opts, from, to)
	}
	return &Reader{Size: info.Size, ETag: info.ETag, Type: info.ContentType, ModTime: info.LastModified, get: get, retry: retry}, nil
}

// Read implements io.Reader. It repeats the request if the connection breaks.
func (r *Reader) Read(b []byte) (int, error) {
	if r.at >= r.Size {
		return 0, io.EOF
	}
	var n int
	err := r.retry(func() (err error) {
		n, err = r.read(b)
		if n > 0 || len(b) == 0 {
			return nil // the next Read retries after an error
		}
		return err
	})
	return n, err
}

func (r *Reader) read(b []byte) (int, error) {
	if r.body == nil {
		to := min(r.at+window, r.Size)
		body, err := r.get(r.at, to-1)
		if err != nil {
			return 0, err
		}
		r.body, r.left = body, to-r.at
	}
	n, err := r.body.Read(b[:min(int64(len(b)), r.left)])
	r.at += int64(n)
	r.left -= int64(n)
	if err != nil || r.left == 0 {
		r.drop()
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

func (r *Reader) drop() {
	if r.body != nil {
		r.body.Close()
		r.body = nil
	}
}

// Seek implements io.Seeker. It sends no request.
func (r *Reader) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += r.at
	case io.SeekEnd:
		offset += r.Size
	}
	if offset < 0 {
		return 0, errors.New("seek to a negative offset")
	}
	if offset != r.at {
		r.drop()
		r.at = offset
	}
	return offset, nil
}

// Close closes the open response, if any.
func (r *Reader) Close() error {
	r.drop()
	return nil
}
