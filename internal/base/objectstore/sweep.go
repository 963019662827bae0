package objectstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// Sweep aborts the multipart uploads that are at least age old and not active in this
// Store, and returns their number. Their parts incur costs but appear in no object
// listing. Other nodes may be uploading to the same prefix, so age should be several
// days. MinIO lists uploads only by exact key, and deletes them itself after a day.
func (s *Store) Sweep(ctx context.Context, age time.Duration) (int, error) {
	n, err := s.abortAll(ctx, s.loc.prefix, func(u minio.ObjectMultipartInfo) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		_, active := s.active[u.Key[len(s.loc.prefix):]]
		return !active && time.Since(u.Initiated) >= age
	})
	if err != nil {
		return n, fmt.Errorf("sweep old uploads: %w", err)
	}
	return n, nil
}

// abort deletes the parts of all uploads of a key.
func (s *Store) abort(ctx context.Context, key string) error {
	_, err := s.abortAll(ctx, s.fullKey(key), func(u minio.ObjectMultipartInfo) bool { return u.Key == s.fullKey(key) })
	return err
}

func (s *Store) abortAll(ctx context.Context, prefix string, match func(minio.ObjectMultipartInfo) bool) (aborted int, err error) {
	for key, id := "", ""; ; {
		page, err := s.core.ListMultipartUploads(ctx, s.loc.bucket, prefix, key, id, "", 1000)
		if err != nil {
			return aborted, classifyError(err)
		}
		for _, u := range page.Uploads {
			if !strings.HasPrefix(u.Key, prefix) || !match(u) {
				continue
			}
			err := classifyError(s.core.AbortMultipartUpload(ctx, s.loc.bucket, u.Key, u.UploadID))
			if err != nil && !errors.Is(err, errNoUpload) {
				return aborted, err
			}
			aborted++
		}
		if !page.IsTruncated || page.NextKeyMarker == key && page.NextUploadIDMarker == id {
			return aborted, nil
		}
		key, id = page.NextKeyMarker, page.NextUploadIDMarker
	}
}
