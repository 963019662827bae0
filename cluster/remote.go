package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/cluster/link"
)

// Load describes how busy a node is.
type Load struct {
	CPU     float64 // fraction of the node's CPU in use, from 0 to 1
	Viewers int
	Rooms   int
	Full    bool // the node accepts no more sessions
	// Media lists the addresses at which the node receives media.
	Media []netip.AddrPort `json:",omitempty"`
	// TranscodeCores is the CPU that is free for transcoding jobs, and TranscodeSpeed the
	// pixels per second that it could encode. Both are 0 if the node takes no job.
	// The speed is also 0 before the node's first job.
	TranscodeCores float64 `json:",omitempty"`
	TranscodeSpeed float64 `json:",omitempty"`
}

// ErrUnreachable means that a node is unknown or has no address.
var ErrUnreachable = errors.New("cluster: node unreachable")

// Load returns the load that a node last reported. It returns false if the node is dead
// or has not reported recently. In a large cluster, small changes arrive some seconds late.
func (n *Node) Load(node string) (Load, bool) {
	if node == n.name {
		if n.load == nil {
			return Load{}, false
		}
		return n.load(), true
	}
	if m, ok := n.machine.member(node); !ok || m.State == Dead {
		return Load{}, false
	}
	return n.heartbeatTracker.load(node)
}

// MediaAddrs appends to list the media addresses in the loads of the other nodes, in the
// order of their names.
func (n *Node) MediaAddrs(list []netip.AddrPort) []netip.AddrPort {
	for _, m := range *n.machine.members.Load() {
		if load, known := n.heartbeatTracker.load(m.Node); known && m.Node != n.name && m.State != Dead {
			list = append(list, load.Media...)
		}
	}
	return list
}

// Transport returns a RoundTripper that sends requests for http://NODE/path to that
// node's Config.Handler.
func (n *Node) Transport() http.RoundTripper {
	if n.port == nil {
		return unreachableTransport{}
	}
	return n.client.transport
}

// NewTransport is like Transport, but has connections of its own, so that long streams
// of media cannot delay heartbeats. It lasts until the port is closed.
func (n *Node) NewTransport() http.RoundTripper {
	if n.port == nil {
		return unreachableTransport{}
	}
	return versionTransport{n.port.Transport(n.view.addressOf), n.version}
}

type unreachableTransport struct{}

func (unreachableTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		_ = r.Body.Close() // the body was not read
	}
	return nil, fmt.Errorf("%w: %s", ErrUnreachable, r.URL.Host)
}

// Dial opens a media connection to a node.
func (n *Node) Dial(ctx context.Context, node string) (net.Conn, error) {
	address, err := n.view.addressOf(node)
	if n.port == nil || err != nil {
		return nil, fmt.Errorf("%w: %s", ErrUnreachable, node)
	}
	return n.port.Dial(ctx, address, node, link.Media)
}

// Media returns the listener for media connections from other nodes, or nil without a
// cluster port.
func (n *Node) Media() net.Listener {
	if n.port == nil {
		return nil
	}
	return n.port.Listener(link.Media)
}

// HandOver transfers leadership to the named voter, or to any other voter if to is
// empty. It does nothing if this node is not the leader or has no voter to transfer to.
// It returns ErrInvalid if the named node is not a voter.
func (n *Node) HandOver(ctx context.Context, to string) error {
	if !n.view.isLeader() || to == n.name || to == "" && len(n.Status().Voters) < 2 {
		return nil
	}
	transfer := n.raft.LeadershipTransfer
	if to != "" {
		servers := n.view.servers()
		i := slices.IndexFunc(servers, func(s raft.Server) bool { return s.Suffrage == raft.Voter && n.view.nodeOf(string(s.ID)) == to })
		if i < 0 {
			return fmt.Errorf("%w: %s is not a voter", ErrInvalid, to)
		}
		chosen := servers[i]
		transfer = func() raft.Future { return n.raft.LeadershipTransferToServer(chosen.ID, chosen.Address) }
	}
	return n.await(ctx, transfer)
}

// Remove removes a member. Without force, it returns ErrConflict unless the member is
// dead. It always does so for the only voter, without which nothing can be written. A
// running node that is removed by force rejoins when it is restarted.
func (n *Node) Remove(ctx context.Context, node string, force bool) error {
	if slices.Equal(n.Status().Voters, []string{node}) {
		return fmt.Errorf("%w: %s is the only voter", ErrConflict, node)
	}
	_, err := n.write(ctx, removeNode, Request{}, removeBody{Node: node, Force: force})
	return err
}
