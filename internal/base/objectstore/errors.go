package objectstore

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"

	"github.com/minio/minio-go/v7"
)

// RefusedError is an error that persists until an operator changes the configuration or
// the server.
type RefusedError struct {
	Code   string // S3 error code, such as AccessDenied; empty if the server sent none
	Advice string // how to fix it
	Err    error
}

func (e *RefusedError) Error() string {
	text := "the store refused the request: "
	if e.Code != "" {
		text += e.Code + ": "
	}
	text += e.Err.Error()
	if e.Advice != "" {
		text += "; " + e.Advice
	}
	return text
}

func (e *RefusedError) Unwrap() error { return e.Err }

var (
	errNoObject = fmt.Errorf("the store has no such object: %w", fs.ErrNotExist)
	errNoUpload = errors.New("the multipart upload no longer exists")
	errDamaged  = errors.New("the data that the server received does not match its checksum")
)

// advice maps the S3 error codes that misconfiguration causes to their remedies.
var advice = map[string]string{
	"AccessDenied":                 "the credentials must be allowed to get, put, delete and list objects of the bucket, and to list and abort its multipart uploads",
	"InvalidAccessKeyId":           "the server does not know the access key",
	"XAdminUserNotFound":           "the server does not know the access key", // versitygw
	"SignatureDoesNotMatch":        "the secret key is wrong, or a proxy modifies requests",
	"RequestTimeTooSkewed":         "the clock of this machine or of the server is wrong",
	"NoSuchBucket":                 "create the bucket, or correct its name",
	"AuthorizationHeaderMalformed": "set the region to that of the bucket",
	"InvalidRegion":                "set the region to that of the bucket",
	"PermanentRedirect":            "the bucket is in another region, or at another endpoint",
}

// checksumCodes holds the S3 error codes for a checksum mismatch.
var checksumCodes = map[string]bool{"BadDigest": true, "XAmzContentSHA256Mismatch": true, "XAmzContentChecksumMismatch": true}

// transientStatus holds the HTTP status codes below 500 that are worth a retry.
var transientStatus = map[int]bool{
	http.StatusRequestTimeout: true, http.StatusConflict: true, http.StatusTooEarly: true,
	http.StatusTooManyRequests: true, 499: true, // nginx: client closed request
}

// classifyError converts an S3 error to one of this package's errors. It returns
// transient errors unchanged.
func classifyError(err error) error {
	resp, is := errors.AsType[minio.ErrorResponse](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case untrusted:
		return &RefusedError{Err: err, Advice: "check the server's certificate, or configure the CA that issued it"}
	case !is:
		return err
	case resp.Code == minio.NoSuchKey:
		return errNoObject
	case resp.Code == minio.NoSuchUpload:
		return errNoUpload
	case checksumCodes[resp.Code]:
		return fmt.Errorf("%w: %w", errDamaged, err)
	case advice[resp.Code] != "":
		return &RefusedError{Code: resp.Code, Err: err, Advice: advice[resp.Code]}
	case resp.Code == "ExpiredToken", resp.Code == "RequestTimeout", transientStatus[resp.StatusCode]:
		return err
	case resp.StatusCode/100 == 4, resp.StatusCode/100 == 3, resp.StatusCode == http.StatusNotImplemented:
		return &RefusedError{Code: resp.Code, Err: err}
	}
	return err
}
