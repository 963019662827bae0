package whep_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/whep"
)

// counterOffers returns the URL of an endpoint that cannot serve any offer, and makes its own.
func (n *node) counterOffers() string {
	n.endpoint.CounterOffer = true
	n.Handle("POST /counter", func(w http.ResponseWriter, r *http.Request) error {
		offer, err := io.ReadAll(r.Body)
		if err != nil {
			return err
		}
		r.Body = io.NopCloser(strings.NewReader(strings.ReplaceAll(string(offer), "a=recvonly", "a=sendonly")))
		return n.endpoint.Post(w, r, session.Labels{Room: "demo"})
	})
	return n.URL + "/counter"
}

func TestPlayAnswersCounterOffer(t *testing.T) {
	n := newNode(t)
	n.publish(t)
	v := newViewer(t)
	c := whep.Client{URL: n.counterOffers(), HTTP: n.Client, NewPeerConnection: func() (*webrtc.PeerConnection, error) { return v.pc, nil }}
	s, err := c.Play(t.Context(), newViewer(t).pc)
	if err != nil {
		t.Fatal(err)
	}
	v.waitPlaying(t)
	if err := s.Restart(t.Context()); err != nil {
		t.Fatalf("restart: %v", err)
	}
	v.waitPlaying(t)
	if err := s.Close(t.Context()); err != nil {
		t.Errorf("close: %v", err)
	}
	n.waitEmpty(t)
}

func TestStayAnswersCounterOffer(t *testing.T) {
	n := newNode(t)
	n.publish(t)
	ctx, cancel := context.WithTimeout(t.Context(), hangGuard)
	defer cancel()
	var played bool
	connect := func() (*webrtc.PeerConnection, error) { return newViewer(t).pc, nil }
	read := func(*webrtc.TrackRemote, *rtp.Packet) {
		played = true
		cancel()
	}
	c := whep.Client{URL: n.counterOffers(), HTTP: n.Client}
	if err := c.Stay(ctx, connect, read, nil); err != nil || !played {
		t.Errorf("got %v and media=%t, want media", err, played)
	}
	n.waitEmpty(t)
}
