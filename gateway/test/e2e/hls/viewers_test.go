//go:build e2e && long && linux

package hls_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// hlsConn is an HTTP/1.1 connection that costs less than an http.Client, so that the
// servers under test get most of the machine.
type hlsConn struct {
	net.Conn
	reader *bufio.Reader
	body   []byte
}

// hlsDial returns a connection that is closed when ctx is done.
func hlsDial(ctx context.Context, base string) (*hlsConn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(base, "http://"))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	return &hlsConn{Conn: conn, reader: bufio.NewReaderSize(conn, 16<<10)}, nil
}

// get returns a body, which is valid until the next call. A playlist may be compressed.
func (c *hlsConn) get(path string) ([]byte, error) {
	if _, err := io.WriteString(c, "GET "+path+" HTTP/1.1\r\nHost: localhost\r\nAccept-Encoding: gzip\r\n\r\n"); err != nil {
		return nil, err
	}
	status, err := c.reader.ReadSlice('\n')
	ok, length := bytes.HasPrefix(status, []byte("HTTP/1.1 200 ")), 0
	for line := status; err == nil && len(line) > len("\r\n"); line, err = c.reader.ReadSlice('\n') {
		if value, found := bytes.CutPrefix(line, []byte("Content-Length: ")); found {
			length, _ = strconv.Atoi(string(bytes.TrimSpace(value)))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	c.body = slices.Grow(c.body[:0], length)[:length]
	if _, err := io.ReadFull(c.reader, c.body); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if !ok || length == 0 {
		return nil, fmt.Errorf("%s: got %.300q, want 200 with a body", path, c.body)
	}
	return c.body, nil
}

// hlsAudience is a group of simulated LL-HLS players. For each rendition a player waits
// for the next part with a blocking reload, and then fetches the parts that are new.
type hlsAudience struct {
	base    string
	viewers []*hlsViewer
	running sync.WaitGroup
	ctx     context.Context
	stop    context.CancelFunc

	mu     sync.Mutex                     // guards parsed
	parsed map[string]fixture.HLSPlaylist // by body, because most viewers get the same
}

type hlsViewer struct {
	parts atomic.Int64
	pause atomic.Int64 // the longest time without a new part, in nanoseconds
}

func newHLSAudience(t *testing.T, base string) *hlsAudience {
	t.Helper()
	a := &hlsAudience{base: base, parsed: map[string]fixture.HLSPlaylist{}}
	a.ctx, a.stop = context.WithCancel(t.Context())
	t.Cleanup(a.close)
	return a
}

func (a *hlsAudience) close() {
	a.stop()
	a.running.Wait()
}

// add starts a viewer.
func (a *hlsAudience) add(t *testing.T, renditions ...string) {
	t.Helper()
	v := &hlsViewer{}
	a.viewers = append(a.viewers, v)
	for _, rendition := range renditions {
		a.running.Go(func() {
			if err := a.play(v, rendition); a.ctx.Err() == nil {
				t.Errorf("a viewer stopped: %v", err)
				a.stop()
			}
		})
	}
}

func (a *hlsAudience) play(v *hlsViewer, rendition string) error {
	c, err := hlsDial(a.ctx, a.base)
	if err != nil {
		return err
	}
	for url, last, at := rendition, "", time.Now(); ; {
		body, err := c.get(url)
		if err != nil {
			return err
		}
		p, err := a.parse(rendition, body)
		if err != nil {
			return err
		}
		first := slices.Index(p.Parts, last) + 1
		if first == 0 { // the viewer has just joined, or has fallen behind
			first = max(0, len(p.Parts)-3)
		}
		for _, last = range p.Parts[first:] {
			if !slices.Contains(p.Gaps, last) {
				if _, err := c.get(last); err != nil {
					return err
				}
			}
			v.parts.Add(1)
			v.pause.Store(max(v.pause.Load(), int64(time.Since(at))))
			at = time.Now()
		}
		url = p.Next()
	}
}

func (a *hlsAudience) parse(rendition string, body []byte) (fixture.HLSPlaylist, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if p, known := a.parsed[string(body)]; known {
		return p, nil
	}
	unpacked, err := gzip.NewReader(bytes.NewReader(body))
	if err != nil {
		return fixture.HLSPlaylist{}, err
	}
	text, err := io.ReadAll(unpacked)
	if err == nil {
		err = fixture.HLSRules.Check(strings.Split(rendition, "?")[0], text)
	}
	if len(a.parsed) > 200 {
		clear(a.parsed)
	}
	a.parsed[string(body)] = fixture.HLSParse(rendition, string(text))
	return a.parsed[string(body)], err
}

// hlsProgress is how the viewers of an audience have fared for a while.
type hlsProgress struct {
	fewest, most int64         // parts of a viewer
	pause        time.Duration // the longest of any viewer
	took         time.Duration
}

// await waits until every viewer has got n more parts, of audio and video together.
func (a *hlsAudience) await(t *testing.T, n int64) hlsProgress {
	t.Helper()
	const partsPerSecond = 6
	began := time.Now()
	for _, v := range a.viewers {
		v.parts.Store(0)
		v.pause.Store(0)
	}
	testwait.Within(t, time.Duration(n)*time.Second/partsPerSecond+testwait.HangGuard, "all viewers play", func() bool {
		return t.Failed() || !slices.ContainsFunc(a.viewers, func(v *hlsViewer) bool { return v.parts.Load() < n })
	})
	p := hlsProgress{fewest: a.viewers[0].parts.Load(), took: time.Since(began)}
	for _, v := range a.viewers {
		parts := v.parts.Load()
		p.fewest, p.most, p.pause = min(p.fewest, parts), max(p.most, parts), max(p.pause, time.Duration(v.pause.Load()))
	}
	return p
}
