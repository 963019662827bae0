//go:build e2e

package access_test

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// An offer is admitted before its body is read, and the client decides when that arrives.
func TestSlowOfferDoesNotOutliveItsRoom(t *testing.T) {
	t.Parallel()
	const admin = "all-admin-key"
	for name, tt := range map[string]struct {
		change func(fixture.Room)
		cause  string
	}{
		"another setting": {func(b fixture.Room) { b.Set(`{"title":"Another"}`) }, ""},
		"the call ends":   {func(b fixture.Room) { b.Call("", "POST", "/v1/rooms/demo/end", admin, "") }, "room-ended"},
		"a new room of that name": {func(b fixture.Room) {
			b.Call("", "DELETE", "/v1/rooms/demo", admin, "")
			b.Node.CreateRoom(b.T, admin, `{"name":"demo","password":"another password","wait":true}`)
		}, "room-ended"},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				b := fixture.StartRoom(t)
				b.Set(`{"wait":true}`)
				body, send := io.Pipe()
				req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, b.Node.LocalURL()+"/whep/demo", body)
				if err != nil {
					t.Fatal(err)
				}
				req.Header.Set("Content-Type", "application/sdp")
				req.Header.Set("Authorization", "Bearer "+b.Guest("eve"))
				client := sim.Client(t) // the node's client reads the whole body first
				location := make(chan string, 1)
				go func() {
					defer close(location)
					if resp, err := client.Do(req); err == nil {
						resp.Body.Close()
						location <- resp.Header.Get("Location")
					}
				}()
				offer := fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly)
				_, _ = io.WriteString(send, offer[:5]) // the response shows any failure
				time.Sleep(time.Second)
				tt.change(b)
				time.Sleep(time.Second)
				_, _ = io.WriteString(send, offer[5:])
				send.Close()
				session := <-location
				if session == "" {
					t.Fatal("the offer was not answered")
				}
				time.Sleep(time.Second)
				b.WantCause(fixture.PathOf(t, session), tt.cause)
			})
		})
	}
}
