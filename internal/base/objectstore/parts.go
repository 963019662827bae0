package objectstore

import (
	"bytes"
	"context"
	"crypto/md5" //nolint:gosec // the checksum of S3's ETag and Content-MD5, not a secret's
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// completeTimeout is how long a server may have neither the upload nor the object while
// it completes a multipart upload.
const completeTimeout = 10 * time.Minute

var errCompleting = errors.New("the server is completing the multipart upload")

// putMultipart uploads the parts that the server lacks and completes the upload.
func (j *job) putMultipart(ctx context.Context, f io.ReaderAt) (Object, error) {
	if j.note.Upload == "" {
		if o, err := j.find(ctx, f); !errors.Is(err, errNoObject) {
			return o, err
		}
		if err := j.createUpload(ctx); err != nil {
			return Object{}, err
		}
	} else if err := j.resume(ctx, f); errors.Is(err, errNoUpload) {
		return j.handleMissingUpload(ctx, f)
	} else if err != nil {
		return Object{}, err
	}
	for n := range j.note.count() {
		if j.etags[n] != "" {
			continue
		}
		if err := j.putPart(ctx, f, n); err != nil {
			return Object{}, err
		}
	}
	if err := j.complete(ctx); err != nil {
		return Object{}, err
	}
	return j.confirm(ctx, f)
}

// createUpload starts a multipart upload. It first aborts earlier uploads of the key,
// which a process leaves behind if it is killed before it saves the upload ID.
func (j *job) createUpload(ctx context.Context) error {
	if err := j.abortEarlier(ctx); err != nil {
		return err
	}
	j.note.Bare, j.note.Completed, j.etags = j.omitsChecksums(), time.Time{}, map[int]string{}
	opts := j.options()
	if !j.note.Bare {
		opts.UserMetadata["x-amz-checksum-algorithm"] = "SHA256"
	}
	id, err := j.core.NewMultipartUpload(ctx, j.loc.bucket, j.fullKey(j.Key), opts)
	if err != nil {
		return j.fallBackWithoutChecksums(err)
	}
	j.note.Upload = id
	j.save()
	return nil
}

// abortEarlier aborts the unfinished uploads of the key. Lacking the permission to do so
// does not hold up the new one.
func (j *job) abortEarlier(ctx context.Context) error {
	err := j.abort(ctx, j.Key)
	if _, refused := errors.AsType[*RefusedError](err); refused {
		j.cfg.Log.Warn("earlier uploads not aborted", "key", j.Key, "err", err)
	} else if err != nil {
		return err
	}
	j.stale = false
	return nil
}

func (j *job) options() minio.PutObjectOptions {
	return minio.PutObjectOptions{
		ContentType: j.Type, DisableContentSha256: true, // we supply the payload hash instead of signing each chunk
		UserMetadata: map[string]string{"sha256": hex.EncodeToString(j.note.SHA256)},
	}
}

// resume lists the parts on the server and keeps those that match the file.
func (j *job) resume(ctx context.Context, f io.ReaderAt) error {
	listed := map[int]string{} // replaces j.etags only once the listing is complete
	for marker := 0; ; {
		page, err := j.core.ListObjectParts(ctx, j.loc.bucket, j.fullKey(j.Key), j.note.Upload, marker, 1000)
		if err != nil {
			return classifyError(err)
		}
		for _, p := range page.ObjectParts {
			n, etag := p.PartNumber-1, strings.Trim(p.ETag, `"`)
			if same, err := j.partMatches(f, n, p, etag == j.etags[n]); err != nil {
				return err
			} else if same {
				listed[n] = etag
			}
		}
		if !page.IsTruncated || page.NextPartNumberMarker <= marker {
			j.etags = listed
			return nil
		}
		marker = page.NextPartNumberMarker
	}
}

// partMatches reports whether a part on the server matches the file. It uses the
// server's checksum if there is one, then whether this process sent the part, then the
// ETag.
func (j *job) partMatches(f io.ReaderAt, n int, p minio.ObjectPart, sent bool) (bool, error) {
	switch {
	case n < 0 || n >= j.note.count() || p.Size != j.note.length(n) || p.ETag == "":
		return false, nil
	case p.ChecksumSHA256 != "":
		return p.ChecksumSHA256 == base64.StdEncoding.EncodeToString(j.note.sum(n)), nil
	case sent:
		return true, nil
	}
	sum, err := md5Sum(j.note.part(f, n))
	if err != nil {
		return false, fileError{err}
	}
	return strings.Trim(p.ETag, `"`) == hex.EncodeToString(sum), nil
}

// md5Sum returns the MD5 of r, for Content-MD5 headers and ETags.
func md5Sum(r io.Reader) ([]byte, error) {
	h := md5.New() //nolint:gosec // see the import
	_, err := io.Copy(h, r)
	return h.Sum(nil), err
}

// putPart uploads part n.
func (j *job) putPart(ctx context.Context, f io.ReaderAt, n int) error {
	sum := j.note.sum(n)
	opts := minio.PutObjectPartOptions{Sha256Hex: hex.EncodeToString(sum), DisableContentSha256: true, CustomHeader: http.Header{}}
	if j.note.Bare {
		md, err := md5Sum(j.note.part(f, n))
		if err != nil {
			return fileError{err}
		}
		opts.Md5Base64 = base64.StdEncoding.EncodeToString(md)
	} else {
		opts.CustomHeader.Set("x-amz-checksum-sha256", base64.StdEncoding.EncodeToString(sum))
	}
	part, err := j.core.PutObjectPart(ctx, j.loc.bucket, j.fullKey(j.Key), j.note.Upload, n+1, j.note.part(f, n), j.note.length(n), opts)
	if err != nil {
		return j.checkFileChanged(j.fallBackWithoutChecksums(err), f, n)
	}
	j.etags[n], j.progressed = part.ETag, true
	return nil
}

// checkFileChanged returns ErrChanged if err is a checksum mismatch and part n has
// changed since the file was hashed. It returns other errors unchanged.
func (j *job) checkFileChanged(err error, f io.ReaderAt, n int) error {
	if !errors.Is(err, errDamaged) {
		return err
	}
	h := sha256.New()
	if _, err := io.Copy(h, j.note.part(f, n)); err != nil {
		return fileError{err}
	}
	if !bytes.Equal(h.Sum(nil), j.note.sum(n)) {
		return fileError{errors.Join(fmt.Errorf("%w: part %d", ErrChanged, n+1), removeNote(j.File))}
	}
	return err
}

// complete asks the server to assemble the parts into the object.
func (j *job) complete(ctx context.Context) error {
	parts := make([]minio.CompletePart, j.note.count())
	for n := range parts {
		parts[n] = minio.CompletePart{PartNumber: n + 1, ETag: j.etags[n]}
		if !j.note.Bare {
			parts[n].ChecksumSHA256 = base64.StdEncoding.EncodeToString(j.note.sum(n))
		}
	}
	j.note.Completed = time.Now()
	j.save()
	_, err := j.core.CompleteMultipartUpload(ctx, j.loc.bucket, j.fullKey(j.Key), j.note.Upload, parts, minio.PutObjectOptions{})
	err = classifyError(err)
	if errors.Is(err, errDamaged) { // every part was accepted: a quick retry would not help
		err = &RefusedError{Err: err}
	}
	// A refusal with advice concerns the configuration, and the parts remain valid. Any
	// other, such as InvalidPart, concerns this upload, which has to start again.
	if refused, is := errors.AsType[*RefusedError](err); is && refused.Advice == "" {
		j.note.Upload = ""
		j.save()
	}
	return err
}

// handleMissingUpload handles an upload that the server no longer knows. Either it was
// completed and the result was lost, or the server discarded it.
func (j *job) handleMissingUpload(ctx context.Context, f io.ReaderAt) (Object, error) {
	o, err := j.find(ctx, f)
	if !errors.Is(err, errNoObject) {
		return o, err
	}
	if time.Since(j.note.Completed) < completeTimeout {
		return Object{}, errCompleting
	}
	j.note.Upload = ""
	j.save()
	return Object{}, errNoUpload
}
