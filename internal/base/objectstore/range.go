package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/minio/minio-go/v7"
)

// ReadRange fills b from an offset in an object, with one request that is repeated after a transient
// error. If there is no such object, the error matches fs.ErrNotExist.
func (s *Store) ReadRange(ctx context.Context, key string, b []byte, offset int64) error {
	err := s.cfg.retryRead(ctx, func() error {
		body, err := s.getRange(ctx, key, minio.GetObjectOptions{}, offset, offset+int64(len(b))-1)
		if err != nil {
			return err
		}
		defer body.Close()
		_, err = io.ReadFull(body, b)
		return err
	})
	if err != nil {
		return fmt.Errorf("read %s: %w", key, err)
	}
	return nil
}

// getRange returns the body of an inclusive range of an object.
func (s *Store) getRange(ctx context.Context, key string, opts minio.GetObjectOptions, from, to int64) (io.ReadCloser, error) {
	if err := opts.SetRange(from, to); err != nil {
		return nil, err
	}
	body, _, header, err := s.core.GetObject(ctx, s.loc.bucket, s.fullKey(key), opts)
	if err != nil {
		return nil, classifyError(err)
	}
	// RFC 9110 section 14.2: a server may ignore Range and send the whole object.
	if from > 0 && !strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", from)) {
		body.Close()
		return nil, &RefusedError{Err: errors.New("the response is not the requested range"), Advice: "the server and any proxy before it must support range requests"}
	}
	return body, nil
}
