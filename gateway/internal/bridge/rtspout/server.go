// Package rtspout serves rooms to RTSP 1.0 clients (RFC 2326), with RTP inside the TCP connection.
//
// A connection is one viewer's session from DESCRIBE on. One goroutine answers its requests,
// and after PLAY a second one sends the packets that the SFU queues.
package rtspout

import (
	"context"
	"net"
	"sync"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/admit"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Server serves the rooms that have the setting rtsp.
type Server struct {
	Stages   *admit.Stages
	Rooms    *sfu.Rooms
	Sessions *session.Table
}

// Serve accepts connections until l is closed. It then closes them and waits for their goroutines.
func (s *Server) Serve(ctx context.Context, l net.Listener) {
	var conns sync.WaitGroup
	defer conns.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for {
		nc, err := l.Accept()
		if err != nil { // package ports retries after temporary errors
			return
		}
		c := newConn(s, nc)
		conns.Go(func() { c.serve(ctx) })
	}
}

// Apply ends the sessions of a room whose setting has been turned off.
func (s *Server) Apply(c cluster.Change) {
	turnedOff := c.Kind == cluster.RoomUpdated && c.Before.RTSP && !c.Room.RTSP
	if !turnedOff && c.Kind != cluster.Reloaded {
		return
	}
	for _, viewer := range s.Sessions.List() {
		if info := viewer.Info(); info.Role == session.RoleViewer && info.Labels.Protocol == bridge.RTSP && !s.isOn(info.Labels.Room) {
			viewer.Close(diagnosis.CauseRoomEnded)
		}
	}
}

func (s *Server) isOn(room string) bool {
	settings, _ := s.Stages.Node.Registry.Room(room)
	return settings.RTSP
}
