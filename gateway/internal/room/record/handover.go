package record

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/recording"
)

// The calls with which a room's recordings follow it to its next owner.
const (
	pathContinue = "/node/record"  // continues a recording
	pathAbandon  = "/node/abandon" // cancels pathContinue
	pathSpool    = "/node/spool"   // transfers one spool file
	pathSettle   = "/node/settle"  // follows the last spool file

	callTimeout = 5 * time.Second
	// spoolTimeout limits a pause in the transfer of a spool file, including the
	// final sync to disk.
	spoolTimeout = time.Minute
)

// successor implements recording.Successor with calls to another node.
type successor struct {
	rpc  *noderpc.RPC
	node string
}

func (s successor) Continue(ctx context.Context, m recording.Manifest) error {
	return s.rpc.CallWithin(ctx, callTimeout, s.node, pathContinue, m)
}

func (s successor) Abandon(ctx context.Context, id string) error {
	return s.rpc.CallWithin(ctx, callTimeout, s.node, pathAbandon, id)
}

func (s successor) Settle(ctx context.Context, m recording.Manifest) error {
	return s.rpc.CallWithin(ctx, callTimeout, s.node, pathSettle, m)
}

func (s successor) Take(ctx context.Context, id, file string, body io.Reader) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stalled := time.AfterFunc(spoolTimeout, cancel)
	defer stalled.Stop()
	query := url.Values{"id": {id}, "file": {file}}
	return s.rpc.Post(ctx, s.node, pathSpool+"?"+query.Encode(), "video/matroska", progressReader{body, func() { stalled.Reset(spoolTimeout) }})
}

// serveHandOver registers the handlers for the calls of successor.
func serveHandOver(local *node.Node, rpc *noderpc.RPC, archive *recording.Archive) {
	noderpc.Handle(rpc, pathContinue, archive.Continue)
	noderpc.Handle(rpc, pathAbandon, func(ctx context.Context, id string) error {
		// The room may have moved here after all. Without a leader, this node's copy decides.
		syncCtx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_ = local.CatchUp(syncCtx)
		return archive.Abandon(ctx, id)
	})
	noderpc.Handle(rpc, pathSettle, archive.Settle)
	rpc.HandlePost(pathSpool, func(w http.ResponseWriter, r *http.Request) error {
		control := http.NewResponseController(w)
		body := progressReader{r.Body, func() {
			// These fail only if the connection has no deadlines.
			_ = control.SetReadDeadline(time.Now().Add(spoolTimeout))
			_ = control.SetWriteDeadline(time.Now().Add(spoolTimeout))
		}}
		return archive.Take(r.Context(), r.URL.Query().Get("id"), r.URL.Query().Get("file"), body)
	})
}

// progressReader calls onRead before each read.
type progressReader struct {
	io.Reader
	onRead func()
}

func (r progressReader) Read(b []byte) (int, error) {
	r.onRead()
	return r.Reader.Read(b)
}
