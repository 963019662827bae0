package accidents

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

// response has the status 0 if the connection failed, or the body was cut short.
type response struct {
	status int
	body   []byte
}

func (r response) isOK() bool { return r.status/100 == 2 }

func (r response) String() string {
	if r.isOK() {
		return fmt.Sprint(r.status)
	}
	return fmt.Sprintf("%d %.250s", r.status, bytes.TrimSpace(r.body))
}

// request fails the test for an internal error.
func (w *world) request(m *machine, method, path, body string) response {
	req, err := http.NewRequestWithContext(w.Context(), method, m.node.LocalURL()+path, strings.NewReader(body))
	w.must(err)
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := m.node.Client.Do(req)
	if err != nil {
		return response{body: []byte(err.Error())}
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return response{body: []byte(err.Error())}
	}
	if resp.StatusCode == http.StatusInternalServerError {
		w.Fatalf("%s: %s %s: got 500 %s", m.name, method, path, text)
	}
	return response{resp.StatusCode, text}
}

// operate sends a request, lists it among the steps, and repeats it after 503 as an operator would.
// It must then succeed, or get one of the refusals.
func (w *world) operate(m *machine, method, path, body string, refusals ...int) (r response) {
	w.Helper()
	w.within(time.Minute, func() error {
		r = w.request(m, method, path, body)
		w.note("%s: %s %s: %v", m.name, method, strings.TrimSpace(path+" "+body), r)
		if r.status == http.StatusServiceUnavailable {
			return fmt.Errorf("got %v", r)
		}
		return nil
	})
	if !r.isOK() && !slices.Contains(refusals, r.status) {
		w.Fatalf("got %v, want success", r)
	}
	return r
}

// get returns the body of a successful response.
func (w *world) get(m *machine, path string) ([]byte, error) {
	r := w.request(m, "GET", path, "")
	if !r.isOK() {
		return nil, fmt.Errorf("%s: GET %s: got %v", m.name, path, r)
	}
	return r.body, nil
}

func decode[T any](w *world, body []byte) (value T) {
	w.Helper()
	w.must(json.Unmarshal(body, &value))
	return value
}
