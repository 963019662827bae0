package link_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func at(p *link.Port) func(string) (string, error) {
	return func(string) (string, error) { return p.Address(), nil }
}

// flush sends the response so far. The test must wait for the handler to return: if it
// closes the connection first, Flush can fail although the data has arrived.
func flush(t *testing.T, w http.ResponseWriter) {
	t.Helper()
	if err := http.NewResponseController(w).Flush(); err != nil {
		t.Error(err)
	}
}

func post(t *testing.T, rt http.RoundTripper, url string, body io.Reader) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(dialContext(t), http.MethodPost, url, body)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Sluice-Node-From", "forged")
	res, err := rt.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { res.Body.Close() })
	return res
}

func TestRequests(t *testing.T) {
	for name, pair := range bothModes {
		t.Run(name, func(t *testing.T) {
			a, b := pair(t)
			b.Handle(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Sluice-Node-From")+r.Header.Get("Sluice-Node-To") != "" {
					t.Error("the handler sees headers of the link")
				}
				w.Header().Set("From", link.From(r))
				w.Header().Set("Proto", r.Proto)
				if _, err := io.Copy(w, r.Body); err != nil {
					t.Error(err)
				}
			}))
			res := post(t, a.Transport(at(b)), "http://b/x", strings.NewReader("hello"))
			body, err := io.ReadAll(res.Body)
			if string(body) != "hello" || err != nil || res.Header.Get("From") != "a" || res.Header.Get("Proto") != "HTTP/2.0" {
				t.Errorf("got %q, %v, %v", body, err, res.Header)
			}
		})
	}
}

// Bodies are streamed without buffering in both directions.
func TestBodiesPassThrough(t *testing.T) {
	for name, pair := range bothModes {
		t.Run(name, func(t *testing.T) {
			a, b := pair(t)
			b.Handle(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.WriteHeader(http.StatusOK)
				buf := make([]byte, 8)
				for {
					flush(t, w)
					n, err := r.Body.Read(buf)
					if err != nil {
						return
					}
					w.Write(buf[:n])
				}
			}))
			read, write := io.Pipe()
			res := post(t, a.Transport(at(b)), "http://b/x", read)
			for _, text := range []string{"one", "two"} {
				if _, err := io.WriteString(write, text); err != nil {
					t.Fatal(err)
				}
				got := make([]byte, 3)
				if _, err := io.ReadFull(res.Body, got); string(got) != text || err != nil {
					t.Fatalf("got %q, %v, want %q", got, err, text)
				}
			}
			write.Close()
			if rest, err := io.ReadAll(res.Body); len(rest) > 0 || err != nil {
				t.Errorf("the response ends with %q, %v", rest, err)
			}
		})
	}
}

func TestRequestRefusals(t *testing.T) {
	for name, pair := range bothModes {
		t.Run(name, func(t *testing.T) {
			a, b := pair(t)
			b.Handle(http.NotFoundHandler())
			errNoNode := errors.New("no such node")
			for _, c := range []struct {
				url  string
				at   func(string) (string, error)
				want error
			}{
				{"http://c/x", at(b), link.ErrWrongNode},
				{"http://c/x", func(string) (string, error) { return "", errNoNode }, errNoNode},
			} {
				r, _ := http.NewRequestWithContext(dialContext(t), http.MethodGet, c.url, nil)
				res, err := a.Transport(c.at).RoundTrip(r)
				if !errors.Is(err, c.want) {
					t.Errorf("%s: got %v, want %v", c.url, err, c.want)
				}
				if err == nil {
					res.Body.Close()
				}
			}
			for _, url := range []string{"http://example.org/", "http://b:80/"} {
				r, _ := http.NewRequestWithContext(dialContext(t), http.MethodGet, url, nil)
				if _, err := a.Transport(at(b)).RoundTrip(r); err == nil {
					t.Errorf("%s: no error", url)
				}
			}
		})
	}
}

// Close ends a request on both sides and waits for its handler.
func TestCloseEndsRequests(t *testing.T) {
	for name, pair := range bothModes {
		t.Run(name, func(t *testing.T) {
			a, b := pair(t)
			ended := false
			b.Handle(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.WriteHeader(http.StatusOK)
				_ = http.NewResponseController(w).Flush() // Close may come before it returns
				<-r.Context().Done()
				ended = true
			}))
			res := post(t, a.Transport(at(b)), "http://b/x", nil)
			if err := b.Close(); err != nil {
				t.Fatal(err)
			}
			if !ended {
				t.Error("Close did not wait for the handler")
			}
			if _, err := io.ReadAll(res.Body); err == nil {
				t.Error("the response ended without an error")
			}
		})
	}
}

// bufferProbe is an empty request body that records the size of the buffer it is read into.
type bufferProbe chan int

func (p bufferProbe) Read(b []byte) (int, error) {
	p <- len(b)
	return 0, io.EOF
}

func TestEventStreamsHaveSmallBuffers(t *testing.T) {
	for name, pair := range bothModes {
		t.Run(name, func(t *testing.T) {
			const size, chunk = 1 << 20, 16 << 10
			a, b := pair(t)
			var written atomic.Int64
			b.Handle(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, err := io.Copy(io.Discard, r.Body)
				for ; err == nil && r.URL.Path == "/events" && written.Load() < size; written.Add(chunk) {
					_, err = w.Write(make([]byte, chunk))
				}
			}))
			transport := a.Transport(at(b))
			r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://b/events", nil)
			r.Header.Set("Accept", "text/event-stream")
			res, err := transport.RoundTrip(r)
			if err != nil {
				t.Fatal(err)
			}
			defer res.Body.Close()
			for read := int64(0); read < size; read += chunk {
				probe := make(bufferProbe, 1)
				post(t, transport, "http://b/other", probe) // also lets the stream get ahead
				if ahead, buffer := written.Load()-read, <-probe; ahead > 64<<10 || buffer > chunk {
					t.Fatalf("got %d unread bytes of the stream and a buffer of %d for a request, want at most 64 and 16 KiB", ahead, buffer)
				}
				if _, err := io.CopyN(io.Discard, res.Body, chunk); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// A connection has up to 1,000 responses, and net/http gives it a window of 1 GiB.
func TestUnreadResponsesCannotFillTheConnectionWindow(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		a, _ := listenOnNewHost(t, link.Plain("a"))
		b, _ := listenOnNewHost(t, link.Plain("b"))
		var written atomic.Int64
		b.Handle(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			for chunk := make([]byte, 16<<10); ; written.Add(int64(len(chunk))) {
				if _, err := w.Write(chunk); err != nil {
					return
				}
			}
		}))
		post(t, a.Transport(at(b)), "http://b/file", nil)
		time.Sleep(time.Second)
		if got := written.Load(); got == 0 || got*1000 >= 1<<30 {
			t.Errorf("got %d unread bytes, want less than a thousandth of 1 GiB", got)
		}
	})
}
