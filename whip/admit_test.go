package whip_test

import (
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/sluicemedia/sluice/session"
)

// blockedWriter simulates a client that does not read its response.
type blockedWriter struct {
	http.ResponseWriter
	writing chan<- struct{}
	read    <-chan struct{} // closed to unblock Write
}

func (s blockedWriter) Write(b []byte) (int, error) {
	s.writing <- struct{}{}
	<-s.read
	return s.ResponseWriter.Write(b)
}

func TestSlowReadersDoNotBlockAdmission(t *testing.T) {
	n := newNode(t)
	offer, err := newPublisher(t).pc.CreateOffer(nil)
	if err != nil {
		t.Fatal(err)
	}
	clients := 2 * runtime.GOMAXPROCS(0)
	writing, read := make(chan struct{}, clients), make(chan struct{})
	var posts sync.WaitGroup
	defer posts.Wait()
	defer close(read)
	for range clients {
		posts.Go(func() {
			request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/whip/demo", strings.NewReader(offer.SDP))
			request.Header.Set("Content-Type", "application/sdp")
			if err := n.Post(blockedWriter{httptest.NewRecorder(), writing, read}, request, session.Labels{Room: "demo"}); err != nil {
				t.Error(err)
			}
		})
	}
	for range clients {
		<-writing
	}
	release, err := n.Sessions.Admit(t.Context(), session.RolePublisher)
	if err != nil {
		t.Fatalf("while %d responses are unread: %v", clients, err)
	}
	release()
}
