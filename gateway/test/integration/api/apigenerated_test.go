//go:build e2e

package api_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestGeneratedRequests sends valid and invalid requests generated from openapi.yaml:
// 100,000 with SLUICE_LONG, otherwise 1,000. No response may be a 5xx, every response
// must match the document, and no room or session may leak.
func TestGeneratedRequests(t *testing.T) {
	t.Parallel()
	testenv.Need(t, testenv.LoopbackRange)
	count := testwait.Size(1_000, 100_000)
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, []byte("token-of-all * publish,subscribe,record,moderate,admin\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, option := range map[string]func(*gateway.Config){
		"open":    func(*gateway.Config) {},
		"guarded": func(c *gateway.Config) { c.AuthTokenFile = tokens },
	} {
		t.Run(name, func(t *testing.T) {
			token := ""
			if name == "guarded" {
				token = "token-of-all"
			}
			sendGenerated(t, count/2, token, option)
		})
	}
}

func sendGenerated(t *testing.T, count int, token string, option func(*gateway.Config)) {
	t.Helper()
	fakeLoaded, _ := fixture.StartWithFakeLoad(t, slog.New(slog.DiscardHandler), option)
	n := fakeLoaded.Node
	doc := fixture.LoadOpenAPI(t)
	seed := uint64(testwait.Size(1, time.Now().UnixNano()))
	t.Logf("seed %d", seed)
	gen := newGenerator(doc, seed, fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly), fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
	if token != "" {
		gen.exclude("POST", "/v1/revocations") // it would soon revoke the only token
	}
	check := &fixture.ValidatingTransport{T: t, Router: fixture.DocumentedRoutes(t)}
	var left, failures atomic.Int64
	var responses sync.Map
	left.Store(int64(count))
	var senders sync.WaitGroup
	for i := range 4 {
		client := rotatingClient(byte(i))
		senders.Go(func() {
			for left.Add(-1) >= 0 && failures.Load() < 10 {
				r := gen.next()
				status, problem, err := sendOne(t, n, check, gen, client, r, token)
				if err != nil && !isResetBeforeRequestRead(r, status, err) || status >= 500 && !lacksFFmpeg(problem) {
					failures.Add(1)
					t.Errorf("%s: got %d, %v", r, status, err)
				}
				seen, _ := responses.LoadOrStore(fmt.Sprint(status, " ", problem), new(atomic.Int64))
				seen.(*atomic.Int64).Add(1) //nolint:forcetypeassert // the map holds only this type
			}
		})
	}
	senders.Wait()
	responses.Range(func(outcome, seen any) bool {
		t.Logf("%v: %d", outcome, seen.(*atomic.Int64).Load()) //nolint:forcetypeassert // as above
		return true
	})
	deleteAllRooms(t, n, token)
}

// lacksFFmpeg reports whether a problem type is the documented 503 of a machine without ffmpeg.
func lacksFFmpeg(problem string) bool {
	_, err := exec.LookPath("ffmpeg")
	return err != nil && problem == "/problems/transcoder-unavailable"
}

// isResetBeforeRequestRead reports whether err is expected because the server responded
// before it had read a large body or header. Without keep-alive, net/http then closes the
// connection, and the reset may overtake the response.
func isResetBeforeRequestRead(r apiRequest, status int, err error) bool {
	unread := len(r.body) > 4096 || status == http.StatusRequestHeaderFieldsTooLarge
	return unread && (errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) || errors.Is(err, net.ErrClosed))
}

// rotatingClient returns a client that uses a new loopback source address for each
// request, to stay below the per-address failure limit.
func rotatingClient(sender byte) *http.Client {
	var n atomic.Uint32
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		at := n.Add(1)
		from := &net.TCPAddr{IP: net.IPv4(127, 10+sender, byte(at>>8), byte(at))}
		return (&net.Dialer{LocalAddr: from}).DialContext(ctx, network, address)
	}
	return &http.Client{
		Transport:     &http.Transport{DialContext: dial, DisableKeepAlives: true, DisableCompression: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func sendOne(t *testing.T, n *gatewaytest.Node, check *fixture.ValidatingTransport, gen *requestGenerator, client *http.Client, r apiRequest, token string) (status int, problem string, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.method, n.LocalURL()+r.path, strings.NewReader(r.body))
	if err != nil {
		return 0, "", nil // net/http refuses to send this request
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	for _, h := range r.headers {
		if h[0] == "Authorization" && token != "" && gen.often() {
			continue
		}
		req.Header.Set(h[0], h[1])
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer func() { _ = resp.Body.Close() }() // read as far as needed
	if resp.StatusCode == http.StatusSwitchingProtocols || strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream") {
		return resp.StatusCode, "", nil // the body never ends
	}
	body, err := io.ReadAll(resp.Body)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) || resp.StatusCode == http.StatusRequestHeaderFieldsTooLarge { // net/http generates the 431 itself
		return resp.StatusCode, "", err
	}
	gen.learn(resp.Header.Get("Location"), body)
	resp.Body = io.NopCloser(bytes.NewReader(body))
	check.Check(context.WithoutCancel(ctx), req, []byte(r.body), resp, body)
	var decoded struct{ Type string }
	_ = json.Unmarshal(body, &decoded) // check has already reported an invalid problem body
	return resp.StatusCode, decoded.Type, nil
}

// deleteAllRooms deletes the rooms that the requests created and checks that nothing
// remains.
func deleteAllRooms(t *testing.T, n *gatewaytest.Node, token string) {
	t.Helper()
	for _, r := range n.Rooms().List() {
		headers := []string{}
		if token != "" {
			headers = append(headers, "Authorization", "Bearer "+token)
		}
		if a := fixture.AsNode(n).Do(t, "DELETE", "/v1/rooms/"+r.Name, headers, ""); a.StatusCode != http.StatusNoContent {
			t.Errorf("end room %s: got %d %s", r.Name, a.StatusCode, a.Body)
		}
	}
	testwait.Eventually(t, "no session is left", func() bool { return len(n.Sessions().List()) == 0 })
	if s := n.Rooms().Stats(); s.Rooms+s.Publications+s.Subscriptions > 0 {
		t.Errorf("left over: %d rooms, %d publications, %d subscriptions", s.Rooms, s.Publications, s.Subscriptions)
	}
}
