// Package simstore lets a test in virtual time use the real S3 server of package storetest.
//
// Virtual time stands still while a request is in progress, and the server keeps real time. A
// proxy bridges the two: it keeps no connection open, signs each request again for the server's
// clock, and dates each new object with the client's clock.
package simstore

import (
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
)

// Server is an S3 server with one bucket. Its methods may be called in virtual time.
type Server struct {
	URL                  string
	AccessKey, SecretKey string
	// Dir has the objects as files, by their keys.
	Dir string

	t      testing.TB
	server *storetest.Server
	proxy  http.Handler
	path   string // of the bucket and the prefix
}

// tempDirRecorder remembers the directory in which storetest keeps its buckets.
type tempDirRecorder struct {
	testing.TB
	dir string
}

func (r *tempDirRecorder) TempDir() string {
	r.dir = r.TB.TempDir()
	return r.dir
}

// Start runs a server until the test ends. Call it outside of virtual time.
func Start(t testing.TB) *Server {
	t.Helper()
	root := &tempDirRecorder{TB: t}
	server := storetest.Start(root)
	target, err := url.Parse(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{AccessKey: server.AccessKey, SecretKey: server.SecretKey, Dir: filepath.Join(root.dir, target.Path), t: t, server: server, path: target.Path}
	s.proxy = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		proxy := &httputil.ReverseProxy{
			Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true},
			Rewrite: func(p *httputil.ProxyRequest) {
				p.Out.URL.Scheme, p.Out.URL.Host, p.Out.Host = target.Scheme, target.Host, target.Host
				p.Out = signer.SignV4(*p.Out, server.AccessKey, server.SecretKey, "", "us-east-1")
			},
			ModifyResponse: func(resp *http.Response) error { return dateObject(root.dir, r, resp) },
			ErrorLog:       slog.NewLogLogger(slog.DiscardHandler, slog.LevelError), // it would report injected faults
			ErrorHandler:   func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		}
		proxy.ServeHTTP(w, r)
	})
	s.URL = s.NewEndpoint().URL
	return s
}

// Endpoint is an address of a Server, with which a test can cut off a single node.
type Endpoint struct {
	URL string
	// Down makes the endpoint close each connection without a response.
	Down atomic.Bool
}

// NewEndpoint listens on a further address until the test ends. Call it outside of virtual time.
func (s *Server) NewEndpoint() *Endpoint {
	e := &Endpoint{}
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if e.Down.Load() {
			panic(http.ErrAbortHandler)
		}
		s.proxy.ServeHTTP(w, r)
	}))
	front.Config.SetKeepAlivesEnabled(false)
	front.Start()
	s.t.Cleanup(front.Close)
	e.URL = front.URL + s.path
	return e
}

// dateObject gives an object that was just written the time at which the client signed the request.
func dateObject(root string, r *http.Request, resp *http.Response) error {
	isPut, isComplete := r.Method == http.MethodPut && r.URL.RawQuery == "", r.Method == http.MethodPost && r.URL.Query().Has("uploadId")
	if resp.StatusCode != http.StatusOK || !isPut && !isComplete {
		return nil
	}
	at, err := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
	if err != nil {
		return err
	}
	return os.Chtimes(filepath.Join(root, r.URL.Path), at, at)
}

// Fail makes the requests fail for which match is true; nil ends that. match runs in real time.
func (s *Server) Fail(match func(storetest.Request) bool) {
	s.server.Inject(func(r storetest.Request) storetest.Fault {
		if match != nil && match(r) {
			return storetest.Fail
		}
		return storetest.Pass
	})
}

// Inject is like Fail with a choice of faults. storetest.Stall would stop virtual time.
func (s *Server) Inject(hook func(storetest.Request) storetest.Fault) { s.server.Inject(hook) }

// Any matches every request.
func Any(storetest.Request) bool { return true }

// Objects returns the keys that contain a text, sorted.
func (s *Server) Objects(containing string) (keys []string) {
	s.t.Helper()
	err := fs.WalkDir(os.DirFS(s.Dir), ".", func(key string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.Contains(key, containing) {
			keys = append(keys, key)
		}
		return err
	})
	if err != nil && !os.IsNotExist(err) { // the server removes empty directories
		s.t.Fatal(err)
	}
	return keys
}
