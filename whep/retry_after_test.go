package whep_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/whep"
)

func TestStayWaitsForRetryAfter(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		requests := make(chan time.Time, 100)
		server := sim.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			requests <- time.Now()
			w.Header().Set("Retry-After", "20")
			w.WriteHeader(http.StatusConflict)
		}))
		defer server.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		connect := func() (*webrtc.PeerConnection, error) { return sim.NewPeerConnection(t, webrtc.Configuration{}) }
		c := whep.Client{URL: server.URL, HTTP: sim.Client(t), Trickle: true}
		if err := c.Stay(ctx, connect, func(*webrtc.TrackRemote, *rtp.Packet) {}, nil); err != nil || len(requests) != 2 {
			t.Fatalf("got %v after %d requests, want 2", err, len(requests))
		}
		first := <-requests
		if got := (<-requests).Sub(first); got < 20*time.Second {
			t.Errorf("got the next request after %v, want 20 s", got)
		}
	})
}
