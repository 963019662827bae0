package objectstore

import (
	"context"
	"fmt"
	"io"
	"iter"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// Listed is an object whose key is Key(Room, ID, Name).
type Listed struct {
	Room, ID, Name string
	Modified       time.Time
	Size           int64 // in bytes
}

// Walk calls visit for each object of one recording, or of all if id is empty, and stops at the
// first error. It skips objects whose keys are not of the form of [Key].
func (s *Store) Walk(ctx context.Context, room, id string, visit func(Listed) error) error {
	prefix := s.loc.prefix
	if id != "" {
		prefix += segment(room) + "/" + segment(id) + "/"
	}
	for o, err := range s.objects(ctx, prefix) {
		if err != nil {
			return fmt.Errorf("list objects: %w", err)
		}
		key, err := url.PathUnescape(strings.TrimPrefix(o.Key, s.loc.prefix))
		p := strings.Split(key, "/")
		if err != nil || len(p) != 3 || s.fullKey(Key(p[0], p[1], p[2])) != o.Key {
			continue
		}
		if err := visit(Listed{Room: p[0], ID: p[1], Name: p[2], Modified: o.LastModified, Size: o.Size}); err != nil {
			return err
		}
	}
	return ctx.Err() // a cancelled listing may end without an error
}

// objects yields the objects with a prefix. After a transient error it continues behind the last one.
func (s *Store) objects(ctx context.Context, prefix string) iter.Seq2[minio.ObjectInfo, error] {
	return func(yield func(minio.ObjectInfo, error) bool) {
		opts := minio.ListObjectsOptions{Prefix: prefix, Recursive: true}
		for done := false; !done; {
			err := s.cfg.retryRead(ctx, func() error {
				start := opts.StartAfter
				for o := range s.core.ListObjectsIter(ctx, s.loc.bucket, opts) {
					if o.Err != nil && opts.StartAfter == start {
						return classifyError(o.Err)
					} else if o.Err != nil {
						return nil // it has made progress, so the next page gets attempts of its own
					}
					if !yield(o, nil) {
						break
					}
					opts.StartAfter = o.Key
				}
				done = true
				return nil
			})
			if err != nil {
				yield(minio.ObjectInfo{}, err)
				return
			}
		}
	}
}

// IDs returns the IDs for which a room has objects, without listing those.
func (s *Store) IDs(ctx context.Context, room string) (ids []string, err error) {
	prefix := s.loc.prefix + segment(room) + "/"
	err = s.cfg.retryRead(ctx, func() error {
		ids = nil
		for o := range s.core.ListObjectsIter(ctx, s.loc.bucket, minio.ListObjectsOptions{Prefix: prefix}) {
			if o.Err != nil {
				return classifyError(o.Err)
			}
			escaped, isPrefix := strings.CutSuffix(strings.TrimPrefix(o.Key, prefix), "/")
			if id, err := url.PathUnescape(escaped); err == nil && isPrefix {
				ids = append(ids, id)
			}
		}
		return ctx.Err() // a cancelled listing may end without an error
	})
	if err != nil {
		return nil, fmt.Errorf("list objects: %w", err)
	}
	return ids, nil
}

// Get returns up to limit bytes of an object. If there is none, the error is fs.ErrNotExist.
func (s *Store) Get(ctx context.Context, key string, limit int64) ([]byte, error) {
	var data []byte
	err := s.cfg.retryRead(ctx, func() error {
		body, _, _, err := s.core.GetObject(ctx, s.loc.bucket, s.fullKey(key), minio.GetObjectOptions{})
		if err != nil {
			return classifyError(err)
		}
		defer body.Close()
		data, err = io.ReadAll(io.LimitReader(body, limit))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("get %s: %w", key, err)
	}
	return data, nil
}
