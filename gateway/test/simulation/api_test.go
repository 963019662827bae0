package simulation

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// api signs tokens and sends requests.
type api struct {
	keyFile  string
	mint     func(identity string, can ...auth.Grant) string
	operator string
	client   *http.Client
}

func newAPI(t *testing.T) api {
	t.Helper()
	secret := []byte("the-signing-key-of-the-simulated-cluster")
	a := api{keyFile: filepath.Join(t.TempDir(), "key"), client: sim.Client(t)}
	a.client.Timeout = testwait.HangGuard
	keys, err := auth.ParseKeys(secret)
	if err := errors.Join(err, os.WriteFile(a.keyFile, secret, 0o600)); err != nil {
		t.Fatal(err)
	}
	a.mint = func(identity string, can ...auth.Grant) string {
		token, err := keys.Mint(auth.Claims{ID: identity, Identity: identity, Rooms: []auth.Pattern{"*"}, Can: can, Expires: time.Now().Add(time.Hour)})
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	a.operator = a.mint("operator", auth.Admin, auth.Moderate, auth.Record)
	return a
}

// response has the fields of all bodies that the simulation reads.
type response struct {
	status int
	body   []byte

	ID, Token, State string
	Error            string
}

func (r response) isOK() bool { return r.status/100 == 2 }

// isUnknown reports whether the request may or may not take effect.
func (r response) isUnknown() bool { return r.status == http.StatusServiceUnavailable }

func (r response) String() string {
	if r.isOK() {
		return fmt.Sprint(r.status, " ", r.ID)
	}
	return fmt.Sprintf("%d %.250s", r.status, bytes.TrimSpace(r.body))
}

// request fails the test unless the node responds, and for any server error but 503.
func (w *world) request(m *machine, token, method, path, body string) (r response) {
	req, err := http.NewRequestWithContext(w.Context(), method, m.node.LocalURL()+path, strings.NewReader(body))
	if err != nil {
		w.Fatal(err)
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := w.api.client.Do(req)
	if err != nil {
		w.Fatal(err)
	}
	defer resp.Body.Close()
	r.status = resp.StatusCode
	r.body, err = io.ReadAll(resp.Body)
	if err == nil && len(r.body) > 0 && strings.HasSuffix(resp.Header.Get("Content-Type"), "json") {
		err = json.Unmarshal(r.body, &r)
	}
	if err != nil || r.status >= 500 && !r.isUnknown() {
		w.Fatalf("%s: %s %s: got %v, %v", m.name, method, path, r, err)
	}
	return r
}

// act is request, listed among the steps.
func (w *world) act(m *machine, token, method, path, body string) response {
	r := w.request(m, token, method, path, body)
	w.note("%s: %s %s %s: %v", m.name, method, path, body, r)
	return r
}

// operate is act as the operator.
func (w *world) operate(m *machine, method, path, body string) response {
	return w.act(m, w.api.operator, method, path, body)
}

// succeeded reports whether r is a success. It fails the test for a refusal.
func (w *world) succeeded(r response) bool {
	w.Helper()
	if !r.isOK() && !r.isUnknown() {
		w.Fatalf("got %v, want success or 503", r)
	}
	return r.isOK()
}
