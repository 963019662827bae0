package objectstore

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"
)

// putSingle uploads a file that fits in one part, without a multipart upload.
func (j *job) putSingle(ctx context.Context, f io.ReaderAt) (Object, error) {
	md, err := md5Sum(j.note.part(f, 0))
	if err != nil {
		return Object{}, fileError{err}
	}
	if o, err := j.find(ctx, f); !errors.Is(err, errNoObject) {
		return o, err
	}
	j.note.Bare = j.omitsChecksums()
	opts, sum := j.options(), hex.EncodeToString(j.note.SHA256)
	if !j.note.Bare {
		opts.UserMetadata["x-amz-checksum-sha256"] = j.note.composite()
	}
	info, err := j.core.PutObject(ctx, j.loc.bucket, j.fullKey(j.Key), j.note.part(f, 0), j.note.Size, base64.StdEncoding.EncodeToString(md), sum, opts)
	if err != nil {
		return Object{}, j.checkFileChanged(j.fallBackWithoutChecksums(err), f, 0)
	}
	j.versionID = info.VersionID
	return j.confirm(ctx, f)
}

// confirm compares the object with the file after the server has accepted the upload.
func (j *job) confirm(ctx context.Context, f io.ReaderAt) (Object, error) {
	o, err := j.find(ctx, f)
	if errors.Is(err, errNoObject) {
		j.note.Upload = ""
		j.save()
		return o, &RefusedError{Err: errors.New("the stored object differs from the uploaded file"), Advice: "check for a proxy that modifies requests, or for another writer to the bucket"}
	}
	return o, err
}

// find returns the object if it matches the file. It returns errNoObject if the object
// is missing or different, in which case it will be overwritten.
func (j *job) find(ctx context.Context, f io.ReaderAt) (Object, error) {
	info, err := j.stat(ctx, j.Key, minio.StatObjectOptions{Checksum: true})
	if err != nil {
		return Object{}, err
	}
	if info.Size != j.note.Size || info.Metadata.Get("X-Amz-Meta-Sha256") != hex.EncodeToString(j.note.SHA256) {
		return Object{}, errNoObject
	}
	got, _, _ := strings.Cut(info.ChecksumSHA256, "-")
	if want, _, _ := strings.Cut(j.note.composite(), "-"); got == want {
		return j.object(info.ETag, "sha256"), nil
	} else if got != "" {
		return Object{}, errNoObject
	}
	etag, err := j.etag(ctx, f)
	if err != nil {
		return Object{}, fileError{err}
	}
	if info.ETag == etag {
		return j.object(info.ETag, "md5"), nil
	}
	return j.readBack(ctx)
}

// readBack downloads the object and compares its hash with the file's. An unexpected ETag proves
// nothing either way, because that of an encrypted object is not an MD5.
func (j *job) readBack(ctx context.Context) (Object, error) {
	r, err := j.Open(ctx, j.Key)
	if err != nil {
		return Object{}, err
	}
	defer func() { _ = r.Close() }() // it was only read
	h := sha256.New()
	if _, err := io.Copy(h, r); err != nil {
		return Object{}, err
	}
	if !bytes.Equal(h.Sum(nil), j.note.SHA256) {
		return Object{}, errNoObject
	}
	return j.object(r.ETag, "parts"), nil
}

// etag returns the ETag that most servers give the file: its MD5, or the MD5 of its
// parts' MD5s followed by their number. The ETags that the server returned for the
// parts are not used, because they describe what it stored.
func (j *job) etag(ctx context.Context, f io.ReaderAt) (string, error) {
	var sums []byte
	for n := range j.note.count() {
		sum, err := md5Sum(j.note.part(f, n))
		if err = errors.Join(err, ctx.Err()); err != nil {
			return "", err
		}
		sums = append(sums, sum...)
	}
	if j.note.count() == 1 {
		return hex.EncodeToString(sums), nil
	}
	sum, err := md5Sum(bytes.NewReader(sums))
	return hex.EncodeToString(sum) + "-" + strconv.Itoa(j.note.count()), err
}

// omitsChecksums reports whether to omit checksum headers.
func (j *job) omitsChecksums() bool { return j.fallback || j.bare.Load() }

// fallBackWithoutChecksums classifies the error of a request. If the server may have
// rejected its checksum headers, which some do not support, the next attempt omits
// them. The payload hash in the signature and Content-MD5 still protect the data.
func (j *job) fallBackWithoutChecksums(err error) error {
	err = classifyError(err)
	refused, is := errors.AsType[*RefusedError](err)
	if j.note.Bare || !is {
		return err
	}
	switch refused.Code {
	case "NotImplemented", "InvalidArgument", "InvalidRequest":
	default:
		return err
	}
	j.fallback = true
	j.note.Upload = ""
	j.save()
	return fmt.Errorf("retrying without checksum headers: %w", refused.Err)
}
