// Package storetest runs a real S3 server, versitygw, for tests, behind a proxy that
// injects faults.
//
// The server's process and the proxy's goroutines end with the test. Locks: Server.mu
// guards the state of the proxy, and is not held while a request is served.
package storetest

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/minio/minio-go/v7"
)

const (
	bucket    = "bucket"
	prefix    = "prefix/"
	accessKey = "storetest"
	secretKey = "storetest-secret"
)

// Server is an S3 server with one bucket. Objects, Object and Uploads bypass the proxy,
// so no fault affects them; call them from the goroutine of the test.
type Server struct {
	URL                  string // of the proxy: http://host:port/bucket/prefix
	AccessKey, SecretKey string

	t       testing.TB
	region  string
	backend http.RoundTripper // connects to versitygw, whatever host a request names
	direct  *minio.Core
	proxy   *httptest.Server

	mu     sync.Mutex // guards the fields below
	down   bool
	hook   func(Request) Fault
	counts map[Op]int
}

// Start runs a server with an empty bucket until the test ends. The test fails if
// versitygw is missing.
func Start(t testing.TB) *Server {
	t.Helper()
	return StartInRegion(t, "us-east-1")
}

// StartInRegion is like [Start] for a server that accepts only signatures for the region.
func StartInRegion(t testing.TB, region string) *Server {
	t.Helper()
	s := &Server{AccessKey: accessKey, SecretKey: secretKey, region: region, t: t, counts: map[Op]int{}}
	s.launch()
	s.proxy = httptest.NewServer(http.HandlerFunc(s.serve))
	t.Cleanup(func() {
		s.Down() // ends stalled requests, which Close would wait for
		s.proxy.Close()
	})
	s.URL = s.proxy.URL + "/" + bucket + "/" + strings.TrimSuffix(prefix, "/")
	return s
}

// Objects returns the keys below the prefix, without the prefix, sorted.
func (s *Server) Objects() []string {
	s.t.Helper()
	var keys []string
	for o := range s.direct.ListObjectsIter(context.Background(), bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		s.must("list objects", o.Err)
		keys = append(keys, strings.TrimPrefix(o.Key, prefix))
	}
	slices.Sort(keys)
	return keys
}

// Object returns the content of a key below the prefix. The test fails if there is none.
func (s *Server) Object(key string) []byte {
	s.t.Helper()
	body, info, _, err := s.direct.GetObject(context.Background(), bucket, prefix+key, minio.GetObjectOptions{})
	s.must("get "+key, err)
	defer body.Close()
	data := make([]byte, info.Size)
	_, err = io.ReadFull(body, data)
	s.must("read "+key, err)
	return data
}

// Uploads returns the number of unfinished multipart uploads in the bucket, up to 1,000.
func (s *Server) Uploads() int {
	s.t.Helper()
	page, err := s.direct.ListMultipartUploads(context.Background(), bucket, "", "", "", "", 1000)
	s.must("list multipart uploads", err)
	return len(page.Uploads)
}

func (s *Server) must(action string, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("storetest: %s: %v", action, err)
	}
}
