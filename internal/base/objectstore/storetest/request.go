package storetest

import (
	"net/http"
	"strings"
)

// Op is an operation of the S3 API.
type Op string

// The operations that the proxy tells apart.
const (
	PutObject      Op = "PutObject"
	GetObject      Op = "GetObject"
	HeadObject     Op = "HeadObject"
	DeleteObject   Op = "DeleteObject"
	CreateUpload   Op = "CreateMultipartUpload"
	UploadPart     Op = "UploadPart"
	ListParts      Op = "ListParts"
	CompleteUpload Op = "CompleteMultipartUpload"
	AbortUpload    Op = "AbortMultipartUpload"
	ListUploads    Op = "ListMultipartUploads"
	Other          Op = "Other"
)

// Request describes a request to a hook.
type Request struct {
	Op     Op
	N      int    // 1 for the first request of this Op; see [Server.Count]
	Key    string // without the prefix
	Part   int    // the part number of an UploadPart, from 1
	Header http.Header
}

// operations is indexed by method and subresource.
var operations = map[string]Op{
	"PUT": PutObject, "GET": GetObject, "HEAD": HeadObject, "DELETE": DeleteObject,
	"POST uploads": CreateUpload, "GET uploads": ListUploads,
	"PUT uploadId": UploadPart, "GET uploadId": ListParts, "POST uploadId": CompleteUpload, "DELETE uploadId": AbortUpload,
}

func classify(r *http.Request) (op Op, key string) {
	_, key, _ = strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	name := r.Method
	for _, subresource := range []string{"uploads", "uploadId"} {
		if r.URL.Query().Has(subresource) {
			name = r.Method + " " + subresource
		}
	}
	op = operations[name]
	if op == "" || key == "" && op != ListUploads {
		op = Other
	}
	return op, strings.TrimPrefix(key, prefix)
}
