//go:build linux

package compat

import (
	"net/http"
	"sync"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// remoteAddress is in the stored URLs of sources and destinations, so it cannot be random.
const remoteAddress = "127.77.3.50:17736"

// remote is a stored WHEP source or WHIP destination.
type remote struct {
	Room   string `json:"room"`
	Path   string `json:"path"` // of its URL, with the query
	Secret string `json:"secret"`
}

// remoteServer refuses the offers of sources and destinations, and notes their credentials.
type remoteServer struct {
	authorizations sync.Map // by path
}

// serveRemotes serves remoteAddress until the test ends.
func serveRemotes(t *testing.T) *remoteServer {
	t.Helper()
	s := &remoteServer{}
	serve(t, remoteAddress, func(w http.ResponseWriter, r *http.Request) {
		s.authorizations.Store(r.RequestURI, r.Header.Get("Authorization"))
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	return s
}

// await waits until the node at base has sent each secret to its URL.
func (s *remoteServer) await(t *testing.T, base string, want []remote) {
	t.Helper()
	live := map[string]bool{}
	for _, r := range want {
		if !live[r.Room] { // a destination connects only if there is media
			publish(t, base, r.Room, recordingtest.FakeVideo("H264", recordingtest.Small), recordingtest.FakeAudio())
			live[r.Room] = true
		}
		gatewaytest.Eventually(t, r.Path+" is requested with its secret", func() bool {
			got, _ := s.authorizations.Load(r.Path)
			return got == "Bearer "+r.Secret
		})
	}
}
