package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

// stallTimeout is how long a download may wait for its header, or for more of its body.
const stallTimeout = time.Minute

var errStalled = fmt.Errorf("the node has sent nothing for %v", stallTimeout)

// download sends a GET request and returns the response's body, which the caller closes. Unlike
// call, it limits neither the size nor the time of a body that keeps arriving.
func (a *apiClient) download(ctx context.Context, path string) (io.ReadCloser, http.Header, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	body := &downloadBody{ReadCloser: http.NoBody, cancel: cancel, stall: time.AfterFunc(stallTimeout, func() { cancel(errStalled) })}
	res, err := a.send(ctx, http.MethodGet, path, nil) //nolint:bodyclose // body.Close closes it
	if err == nil {
		body.ReadCloser = res.Body
		if res.StatusCode == http.StatusOK {
			return body, res.Header, nil
		}
		text, _ := io.ReadAll(io.LimitReader(body, maxResponseSize)) // without it, the status is reported
		err = a.responseError(res, text)
	}
	_ = body.Close() // read-only
	return nil, nil, err
}

// downloadBody is the body of a response whose request is canceled when it stalls.
type downloadBody struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
	stall  *time.Timer
}

func (b *downloadBody) Read(p []byte) (int, error) {
	b.stall.Reset(stallTimeout)
	defer b.stall.Stop() // a slow disk is not the node's fault
	return b.ReadCloser.Read(p)
}

func (b *downloadBody) Close() error {
	b.stall.Stop()
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}
