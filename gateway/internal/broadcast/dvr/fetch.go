package dvr

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

// These are a wire format. The response is empty if the node does not have the chunk.
const (
	pathIndex = "/node/dvr/index"
	pathMedia = "/node/dvr/media"
)

const (
	// blockSize is the most media that is read from another node at once, in bytes.
	blockSize    = 512 << 10
	fetchTimeout = 10 * time.Second
	// slowFetchTimeout is that of a last attempt at more than a block, for a slow link to the store.
	slowFetchTimeout = 35 * time.Second

	// How long a cache keeps the index of a closed chunk, and anything else.
	indexLifetime = 10 * time.Minute
	briefLifetime = 30 * time.Second
)

var (
	errPeerRequest = errors.New("dvr: the request of another node is malformed")
	errGone        = problem.Newf("not-found", "The room has not stored this, or no longer has it. Load index.m3u8 again.")
	errStore       = problem.Newf("store-unavailable", "The store that holds the room's past does not respond.")
)

func errUnreachable(node string) error {
	return problem.Newf("node-unreachable", "The node %s may hold this part of the room's past, and cannot be read. Other parts still play.", node)
}

// fetcher reads chunks wherever they are. Its errors are problems, or those of the context. It is
// safe for concurrent use.
type fetcher struct {
	self  string
	rpc   *noderpc.RPC
	disk  *disk
	store *objectstore.Store // nil without one
	log   *slog.Logger

	indexes               *cache[indexKey, *index]
	blocks                *cache[blockKey, []byte]
	nodeLoads, storeLoads *indexLoader
}

type indexKey struct {
	series
	chunk
}

type blockKey struct {
	series
	chunkID
	extent
}

// index returns the first c.count pieces of a chunk, or fewer if it is damaged, without their
// frame tables and video configurations. The result is shared and must not be modified.
func (f *fetcher) index(ctx context.Context, s series, c heldChunk) (*index, error) {
	return f.indexes.get(ctx, indexKey{s, c.chunk}, func() (loaded[*index], error) {
		x, err := f.indexWithTables(ctx, s, c)
		if err != nil {
			return loaded[*index]{}, err
		}
		x.dropClipData()
		result := loaded[*index]{x, x.memory(), indexLifetime}
		if time.Since(c.last.time()) < briefLifetime { // the next piece gives it another name
			result.lifetime = briefLifetime
		}
		return result, nil
	})
}

// indexWithTables is like index, but keeps what a clip needs and uses no cache.
func (f *fetcher) indexWithTables(ctx context.Context, s series, c heldChunk) (*index, error) {
	loads := f.nodeLoads
	if c.holder == storeName {
		loads = f.storeLoads
	}
	var x *index
	err := f.fetch(ctx, c, false, func(ctx context.Context, holder string) (err error) {
		x, err = loads.load(ctx, func(limit int64) ([]byte, error) { return f.readIndex(ctx, holder, s, c.chunk, limit) })
		return err
	})
	if err != nil {
		return nil, err
	}
	x.pieces = slices.Delete(x.pieces, min(len(x.pieces), c.count), len(x.pieces))
	return x, nil
}

// readIndex returns up to limit bytes of an index.
func (f *fetcher) readIndex(ctx context.Context, holder string, s series, c chunk, limit int64) (b []byte, err error) {
	read := func(r io.Reader, size int64) (err error) {
		b, err = readBytes(r, min(size, limit))
		return err
	}
	switch holder {
	case f.self:
		err = f.disk.readIndex(ctx, s, c, func(r *io.SectionReader) error { return read(r, r.Size()) })
	case storeName:
		b, err = f.store.Get(ctx, storeKey(c.folder(s), c.name()), limit)
	default:
		err = f.fetchFrom(ctx, holder, pathIndex, chunkQuery(s, c), read)
	}
	return b, err
}

// readMedia fills b from an offset in a chunk's media file.
func (f *fetcher) readMedia(ctx context.Context, s series, c heldChunk, b []byte, offset int64) error {
	return f.fetch(ctx, c, len(b) > blockSize, func(ctx context.Context, holder string) error {
		switch holder {
		case f.self:
			return f.disk.readMedia(ctx, s, c.chunk, b, offset)
		case storeName:
			return f.store.ReadRange(ctx, storeKey(c.folder(s), c.mediaName()), b, offset)
		}
		query, at := chunkQuery(s, c.chunk), offset
		for block := range slices.Chunk(b, blockSize) {
			query.Set("offset", strconv.FormatInt(at, 10))
			query.Set("size", strconv.Itoa(len(block)))
			err := f.fetchFrom(ctx, holder, pathMedia, query, func(r io.Reader, _ int64) error {
				_, err := io.ReadFull(r, block)
				return err
			})
			if err != nil {
				return err
			}
			at += blockSize
		}
		return nil
	})
}

// block is like readMedia, but its result is shared and must not be modified.
func (f *fetcher) block(ctx context.Context, s series, c heldChunk, e extent) ([]byte, error) {
	return f.blocks.get(ctx, blockKey{s, c.chunkID, e}, func() (loaded[[]byte], error) {
		b := make([]byte, e.Size)
		return loaded[[]byte]{b, len(b), briefLifetime}, f.readMedia(ctx, s, c, b, e.Offset)
	})
}

// fetch calls read for the holder of a chunk. If that fails it tries the store, to which the
// chunk may have moved.
func (f *fetcher) fetch(ctx context.Context, c heldChunk, isLarge bool, read func(ctx context.Context, holder string) error) error {
	try := func(holder string) error {
		timeouts := []time.Duration{fetchTimeout}
		if holder == storeName {
			timeouts = append(timeouts, fetchTimeout)
		}
		if holder == storeName && isLarge {
			timeouts = append(timeouts, slowFetchTimeout)
		}
		err := retryStalled(ctx, timeouts, func(ctx context.Context) error { return read(ctx, holder) })
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, fs.ErrNotExist):
			return errGone
		}
		if holder == storeName {
			return fmt.Errorf("%w (%w)", errStore, err)
		}
		return fmt.Errorf("%w (%w)", errUnreachable(holder), err)
	}
	err := try(c.holder)
	if err != nil && ctx.Err() == nil && f.store != nil && c.holder != storeName {
		if storeErr := try(storeName); storeErr == nil || errors.Is(err, errGone) {
			return storeErr
		}
	}
	return err
}

// retryStalled calls request with each timeout in turn, until it ends in time. Package store repeats
// the requests that fail, but waits for minutes for one that stalls.
func retryStalled(ctx context.Context, timeouts []time.Duration, request func(context.Context) error) (err error) {
	for _, timeout := range timeouts {
		limited, cancel := context.WithTimeout(ctx, timeout)
		err = request(limited)
		hasStalled := err != nil && limited.Err() != nil && ctx.Err() == nil
		cancel()
		if !hasStalled {
			break
		}
	}
	return err
}

// logBrokenDownload reports a failed read for a response that has begun, and so cannot name the cause.
func (f *fetcher) logBrokenDownload(ctx context.Context, s series, err error) {
	if ctx.Err() == nil {
		f.log.Warn("a DVR download ended early, because its media could not be read", "room", s.room, "err", err)
	}
}

func chunkQuery(s series, c chunk) url.Values {
	return url.Values{"series": {s.seriesName()}, "chunk": {c.name()}}
}

// fetchFrom passes the response of another node to read.
func (f *fetcher) fetchFrom(ctx context.Context, node, path string, query url.Values, read func(r io.Reader, size int64) error) error {
	resp, err := f.rpc.Get(ctx, node, path, query)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch size := resp.ContentLength; {
	case size == 0:
		return fs.ErrNotExist
	case size < 0 || size > maxIndexSize:
		return fmt.Errorf("%s sent a length of %d", node, size)
	}
	return read(resp.Body, resp.ContentLength)
}

// serveIndex answers readIndex. It streams the file, whose size a publisher has chosen.
func (f *fetcher) serveIndex(w http.ResponseWriter, r *http.Request) error {
	return serveChunk(w, r, func(s series, c chunk) error {
		return f.disk.readIndex(r.Context(), s, c, func(file *io.SectionReader) error {
			sendToNode(w, file, file.Size())
			return nil
		})
	})
}

// serveMedia answers readMedia.
func (f *fetcher) serveMedia(w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	offset, offsetErr := strconv.ParseInt(query.Get("offset"), 10, 64)
	size, sizeErr := strconv.Atoi(query.Get("size"))
	if offsetErr != nil || sizeErr != nil || offset < 0 || size <= 0 || size > blockSize {
		return errPeerRequest
	}
	return serveChunk(w, r, func(s series, c chunk) error {
		b := make([]byte, size)
		if err := f.disk.readMedia(r.Context(), s, c, b, offset); err != nil {
			return err
		}
		sendToNode(w, bytes.NewReader(b), int64(size))
		return nil
	})
}

func serveChunk(w http.ResponseWriter, r *http.Request, send func(series, chunk) error) error {
	query := r.URL.Query()
	s, seriesOK := parseSeries(query.Get("series"))
	c, chunkOK := parseChunk(query.Get("chunk"))
	if !seriesOK || !chunkOK {
		return errPeerRequest
	}
	if err := send(s, c); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	sendToNode(w, http.NoBody, 0)
	return nil
}

func sendToNode(w http.ResponseWriter, body io.Reader, size int64) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(fetchTimeout)) // fails only if w has no deadlines
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
	_, _ = io.Copy(w, body) // the other node notices a short response
}
