//go:build e2e && linux && !race

package greedy_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// viewer is a WHEP viewer that requests lost packets, and remembers what has arrived.
type viewer struct {
	*peer
	tracksMu sync.Mutex
	tracks   map[uint8]*receivedTrack // by payload type
}

type receivedTrack struct {
	frames  map[int]bool    // by the publisher's numbers
	lost    map[uint16]bool // sequence numbers
	highest uint16
}

// watch returns a viewer that has received audio and video.
func watch(t *testing.T, c client, path string) *viewer {
	t.Helper()
	v := connectViewer(t, c, path)
	v.awaitMedia(t)
	return v
}

func connectViewer(t *testing.T, c client, path string) *viewer {
	t.Helper()
	v := &viewer{peer: newPeer(), tracks: map[uint8]*receivedTrack{}}
	v.onRTP = v.receive
	t.Cleanup(func() { v.Close() })
	c.node.admit(t, "a normal viewer", func(ctx context.Context) error { return v.dial(ctx, c, "/whep/"+path, "udp") })
	return v
}

func (v *viewer) awaitMedia(t *testing.T) {
	t.Helper()
	for _, payloadType := range []uint8{offeredAudio, offeredVideo} {
		testwait.Eventually(t, "a normal viewer gets media", func() bool {
			v.tracksMu.Lock()
			defer v.tracksMu.Unlock()
			return v.tracks[payloadType] != nil
		})
	}
}

func (v *viewer) receive(p *rtp.Packet) {
	v.tracksMu.Lock()
	defer v.tracksMu.Unlock()
	track := v.tracks[p.PayloadType]
	if track == nil {
		track = &receivedTrack{frames: map[int]bool{}, lost: map[uint16]bool{}, highest: p.SequenceNumber}
		v.tracks[p.PayloadType] = track
	}
	for int16(p.SequenceNumber-track.highest) > 0 {
		track.highest++
		track.lost[track.highest] = true
	}
	delete(track.lost, p.SequenceNumber)
	if p.Marker || p.PayloadType == offeredAudio {
		track.frames[gatewaytest.FrameNumber(p.Payload)] = true
	}
	for sequence := range track.lost {
		_, _ = v.send(&rtcp.TransportLayerNack{MediaSSRC: p.SSRC, Nacks: []rtcp.NackPair{{PacketID: sequence}}}) // the next packet repeats it
	}
}

// wantFrames waits for all packets, and for a range of frames of each track.
func (v *viewer) wantFrames(t *testing.T, first, last int) {
	t.Helper()
	for deadline := time.Now().Add(testwait.HangGuard); ; time.Sleep(frameInterval) {
		missing := v.missing(first, last)
		if missing == "" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("of the frames %d to %d, a normal viewer lacks%s", first, last, missing)
		}
	}
}

// missing describes the lost packets, and the frames of a range that have not arrived. It returns
// "" if there are none.
func (v *viewer) missing(first, last int) (text string) {
	v.tracksMu.Lock()
	defer v.tracksMu.Unlock()
	for payloadType, track := range v.tracks {
		var frames []int
		for n := first; n <= last; n++ {
			if !track.frames[n] {
				frames = append(frames, n)
			}
		}
		if len(frames) > 0 || len(track.lost) > 0 {
			text += fmt.Sprintf(" %d packets and the frames %v of payload type %d", len(track.lost), frames, payloadType)
		}
	}
	return text
}
