//go:build e2e

package encoders_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestSessionsOfOneName(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		key := "eve/" + b.Guest("eve")
		onAir := publish(t, b.Node, key, nil, h264)
		time.Sleep(time.Second)
		for range 40 {
			w, err := connect(t, b.Node, key, opus, nil)
			if err != nil {
				t.Fatal(err)
			}
			if err := w.Write(frame(opus, 0)); err != nil {
				t.Fatal(err)
			}
		}
		onAir.wantConnected(t, time.Second, true)
		if got := len(b.Node.SessionIDs("publisher")); got != 2 {
			t.Errorf("got %d sessions, want the one on air and one successor", got)
		}
	})
}

func TestEncodersWithoutMediaGiveWay(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		b.Set(`{"max_publications":4}`)
		onAir := publish(t, b.Node, "ann/"+b.Guest("ann"), nil, h264)
		time.Sleep(time.Second)
		for i := range 3 {
			if _, err := connect(t, b.Node, fmt.Sprintf("p%d/%s", i, b.Guest("eve")), nil, h264); err != nil {
				t.Fatal(err)
			}
		}
		publish(t, b.Node, "publish-key", nil, h264).wantConnected(t, time.Second, true)
		onAir.wantConnected(t, time.Second, true)
	})
}

func TestEncryptionEndsEarlierPublishers(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		w, err := connect(t, b.Node, "publish-key", nil, h264)
		if err != nil {
			t.Fatal(err)
		}
		offer := b.Offer("", "/whip/demo/clear", "publish-key")
		b.Set(`{"e2ee":true}`)
		startEncoder(t, w, nil, h264).wantConnected(t, time.Second, false)
		b.WantCause(offer, "room-ended")

		offer = b.Offer("", "/whip/demo/encrypted", "publish-key")
		b.Set(`{"title":"Another setting"}`)
		time.Sleep(time.Second)
		b.WantCause(offer, "")
		b.Set(`{"e2ee":false}`)
		time.Sleep(time.Second)
		b.WantCause(offer, "room-ended")
	})
}
