package objectstore

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
)

// Check verifies that the store works by writing, reading and deleting a small object.
// It returns the first failure; a *[RefusedError] includes advice. It logs a warning if
// the bucket keeps versions of its objects.
func (s *Store) Check(ctx context.Context) error {
	name, data := "check-"+rand.Text(), []byte("Sluice tries whether it can write here. This can be deleted.\n")
	key, file := s.fullKey(name), bytes.NewReader(data)
	v, err := newFileSums(ctx, file, file.Size(), time.Time{})
	if err != nil {
		return err
	}
	upload := &job{Store: s, Key: name, note: &note{fileSums: *v}}
	steps := []struct {
		name string
		do   func() error
	}{
		{"look up a missing object", func() error { return s.checkMissing(ctx, name) }},
		{"put an object", func() error {
			_, err := upload.putSingle(ctx, file)
			return err
		}},
		{"read it", func() error {
			body, _, _, err := s.core.GetObject(ctx, s.loc.bucket, key, minio.GetObjectOptions{})
			if err != nil {
				return classifyError(err)
			}
			defer body.Close()
			if got, err := io.ReadAll(io.LimitReader(body, 1024)); err != nil || !bytes.Equal(got, data) {
				return errors.Join(errors.New("the content differs from the upload"), err)
			}
			return nil
		}},
		{"list uploads", func() error {
			_, err := s.core.ListMultipartUploads(ctx, s.loc.bucket, key, "", "", "", 1)
			return classifyError(err)
		}},
		{"delete an object", func() error { return s.Delete(ctx, name) }},
	}
	for i, step := range steps {
		err := step.do()
		if err != nil {
			// The first failure may have revealed the bucket's region, or that the server rejects checksum headers.
			err = step.do()
		}
		if err != nil {
			if i > 0 {
				_ = s.Delete(ctx, name) // the first error is the one to report
			}
			return fmt.Errorf("the store at %s, bucket %s: %s: %w", s.loc.endpoint.Host, s.loc.bucket, step.name, err)
		}
	}
	if id := upload.versionID; id != "" && id != "null" { // "null" means that versioning is suspended
		s.cfg.Log.Warn("the bucket keeps versions, so deleted objects remain and are charged for, unless a lifecycle rule expires noncurrent versions",
			"store", s.URL(""))
	}
	return nil
}

// checkMissing sends the request with which every upload begins. Without permission to
// list the bucket, Amazon returns 403 instead of 404.
func (s *Store) checkMissing(ctx context.Context, key string) error {
	_, err := s.stat(ctx, key, minio.StatObjectOptions{})
	if errors.Is(err, errNoObject) {
		return nil
	}
	if refused, is := errors.AsType[*RefusedError](err); is && refused.Code == minio.AccessDenied {
		refused.Advice += " (this request needs s3:GetObject and s3:ListBucket)"
	}
	return err
}
