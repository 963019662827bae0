package simulation

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// standardClient says how a client that reads no events reconnects.
type standardClient struct {
	// isPatient makes it wait for ICE to fail, as encoders do. Otherwise it gives up when ICE is disconnected.
	isPatient bool
	delay     time.Duration // before the next offer
}

// run opens one session after another, until ctx is done.
func (s standardClient) run(ctx context.Context, c *client, connect func() (*webrtc.PeerConnection, error), open func(*webrtc.PeerConnection) error) error {
	for ctx.Err() == nil {
		pc, err := connect()
		if err != nil {
			return err
		}
		session, end := context.WithCancel(ctx)
		pc.OnConnectionStateChange(func(state webrtc.PeerConnectionState) {
			isLost := state == webrtc.PeerConnectionStateFailed || state == webrtc.PeerConnectionStateClosed
			if isLost || state == webrtc.PeerConnectionStateDisconnected && !s.isPatient {
				end()
			}
		})
		if open(pc) == nil {
			c.sessions.Add(1)
			timeout := time.AfterFunc(connectTimeout, func() {
				if pc.ConnectionState() == webrtc.PeerConnectionStateConnecting {
					end()
				}
			})
			<-session.Done()
			timeout.Stop()
		}
		end()
		if err := errors.Join(pc.GracefulClose(), retry.Sleep(ctx, s.delay)); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// connectTimeout is how long a standardClient waits for a new session to connect.
const connectTimeout = 3 * time.Second

// readEvents keeps reading the events of a room through m, which gives the room an owner if it has lost its own.
func (w *world) readEvents(m *machine, room string) {
	var reading sync.WaitGroup
	w.Cleanup(reading.Wait)
	url, ctx := "http://"+m.cfg.HTTP+"/v1/rooms/"+room+"/events", w.Context()
	w.note("a client reads the events of %s at %s", room, m.name)
	reading.Go(func() {
		for retry.Sleep(ctx, 300*time.Millisecond) == nil {
			req, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
			req.Header.Set("Authorization", "Bearer "+w.api.operator)
			if resp, err := w.api.client.Do(req); err == nil {
				_, _ = io.Copy(io.Discard, resp.Body) // until the room moves or the node fails
				resp.Body.Close()
			}
		}
	})
}

func (w *world) addReader() { w.readEvents(w.anyNode(), pick(w, w.shows...).room) }
