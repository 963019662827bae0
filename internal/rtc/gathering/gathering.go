// Package gathering waits for a PeerConnection to gather its ICE candidates.
package gathering

import (
	"context"
	"time"

	"github.com/pion/webrtc/v4"
)

// recheckInterval is the longest delay that a missed notification adds.
const recheckInterval = 10 * time.Millisecond

// Wait returns when pc has finished gathering or is closed, or else with the error of ctx.
// Call it after SetLocalDescription.
//
// webrtc.GatheringCompletePromise alone is not enough. Pion loads the promise's handler before
// it sets the state, so a promise that is made in between is never kept. Nor can it always be
// made earlier: an ICE restart resets the state and starts gathering in one call, and a
// candidate pool starts it in NewPeerConnection. Wait therefore also polls the state, which
// leaves the handlers of pc to its owner.
func Wait(ctx context.Context, pc *webrtc.PeerConnection) error {
	complete := webrtc.GatheringCompletePromise(pc)
	recheck := time.NewTicker(recheckInterval)
	defer recheck.Stop()
	for pc.ICEGatheringState() != webrtc.ICEGatheringStateComplete {
		select {
		case <-complete:
			return nil
		case <-recheck.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
