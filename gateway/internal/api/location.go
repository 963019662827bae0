package api

import (
	"errors"
	"net/http"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/roomlog"
)

// Locator has the Location functions that several resources share. On a single node
// they never proxy.
type Locator struct {
	Node    *node.Node
	Proxy   *noderpc.Proxy
	RoomLog *roomlog.Log
}

// Forward lets another node serve the request.
func (l *Locator) Forward(w http.ResponseWriter, r *Request, node string) (served bool, err error) {
	return true, l.Proxy.Forward(w, r.Request, node)
}

// RoomOwner serves a request on the owner of the path's room, if the room has one. It
// waits while the room is moving away from this node.
func (l *Locator) RoomOwner(w http.ResponseWriter, r *Request) (served bool, err error) {
	if err := l.RoomLog.WaitReleased(r.Context(), r.Room()); err != nil {
		return false, err
	}
	if r.Hops() > 0 { // the sender may know of a newer owner
		if err := r.catchUp(l.Node, Current); err != nil {
			return false, err
		}
	}
	if owner, remote := l.Node.RemoteOwner(r.Room()); remote {
		return l.Forward(w, r, owner)
	}
	return false, nil
}

// PreferRoomOwner is like RoomOwner for requests that only need the registry: it serves
// them on this node if the owner is unreachable.
func (l *Locator) PreferRoomOwner(w http.ResponseWriter, r *Request) (served bool, err error) {
	owner, remote := l.Node.RemoteOwner(r.Room())
	if remote && r.Hops() > 0 && r.catchUp(l.Node, Current) == nil { // the sender may know of a newer owner
		owner, remote = l.Node.RemoteOwner(r.Room())
	}
	if !remote || r.Stale != nil {
		return false, nil //nolint:nilerr // the handler decides what a stale registry allows
	}
	if _, err := r.ReadBody(w); err != nil { // the handler may need it after the proxy
		return false, err
	}
	if err := l.Proxy.Forward(w, r.Request, owner); !errors.Is(err, noderpc.ErrUnreachable) {
		return true, err
	}
	return false, nil
}

// SessionNode serves a request on the node that created the path's session. If that node
// is dead, the request continues here, where the session is not found.
func (l *Locator) SessionNode(w http.ResponseWriter, r *Request) (served bool, err error) {
	if id := node.OfSession(r.Param("session")); l.Node.Clustered() && id != l.Node.ID && l.Node.Alive(id) {
		return l.Forward(w, r, id)
	}
	return false, nil
}

// NamedNode serves a request on the node with the given ID, which may be node.Self. It
// reveals whether that node exists, so it must run after authorization.
func (l *Locator) NamedNode(w http.ResponseWriter, r *Request, id string) (served bool, err error) {
	if id == node.Self || id == l.Node.ID {
		return false, nil
	}
	if _, known := l.Node.Member(id); !known {
		return false, problem.New("node-not-found")
	}
	if !l.Node.Alive(id) {
		return false, noderpc.ErrUnreachable
	}
	return l.Forward(w, r, id)
}
