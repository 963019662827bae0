package storetest

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// launch starts versitygw and creates the bucket. It listens on a Unix socket: a free
// port chosen here could be taken before the process binds it.
func (s *Server) launch() {
	s.t.Helper()
	dir, err := os.MkdirTemp("", "s3") // the name of t.TempDir can be too long for a socket
	s.must("make a directory", err)
	s.t.Cleanup(func() { s.must("remove the directory", os.RemoveAll(dir)) })
	socket := filepath.Join(dir, "socket")
	s.connect(socket)

	var output bytes.Buffer
	cmd := exec.Command(s.program(), "--port", socket, "--access", accessKey, "--secret", secretKey, "--region", s.region, "--quiet", "posix", s.t.TempDir())
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = &output, &output, dieWithParent()
	started, exited := make(chan error), make(chan struct{})
	go func() { // the clean-up waits for it
		// The server dies with the thread that started it, which another goroutine could
		// otherwise lock and end.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		started <- cmd.Start()
		_ = cmd.Wait() // it ends by being killed
		close(exited)
	}()
	s.must("start versitygw (scripts/deps s3 builds it)", <-started)
	s.t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		<-exited
	})

	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	for {
		err := s.direct.MakeBucket(ctx, bucket, minio.MakeBucketOptions{})
		if err == nil {
			return
		}
		select {
		case <-exited:
			s.t.Fatalf("storetest: versitygw exited:\n%s", &output)
		case <-ctx.Done():
			s.must("create the bucket", err)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func (s *Server) connect(socket string) {
	s.t.Helper()
	s.backend = &http.Transport{
		DisableKeepAlives: true, DisableCompression: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
	}
	var err error
	s.direct, err = minio.NewCore("127.0.0.1", &minio.Options{
		Creds: credentials.NewStaticV4(accessKey, secretKey, ""), Transport: s.backend, Region: s.region, MaxRetries: 1,
	})
	s.must("make a client", err)
}

// program is the path of versitygw: in $SLUICE_TOOLS, else in .tools beside go.mod.
func (s *Server) program() string {
	s.t.Helper()
	if tools := os.Getenv("SLUICE_TOOLS"); tools != "" {
		return filepath.Join(tools, "bin", "versitygw")
	}
	dir, err := os.Getwd()
	s.must("find go.mod", err)
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
	}
	return filepath.Join(dir, ".tools", "bin", "versitygw")
}
