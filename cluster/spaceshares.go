package cluster

import (
	"context"
	"fmt"
	"sync"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

const (
	// sharedSpace is the preallocated space that is left when only moderation may still write.
	sharedSpace = preallocated / 8 * 3
	// spaceShare is the part of it that one client may use, in bytes.
	spaceShare = preallocated / 64
	// commandOverhead estimates what a command takes beyond its size, in bytes.
	commandOverhead = 256
)

// spaceShares divides the last of the preallocated space among the clients, so that one moderator's
// writes do not keep the others from locking and revoking. The zero value is ready.
type spaceShares struct {
	mu   sync.Mutex
	used map[string]int // bytes by client, since the space became short
}

// take counts a client's command, and reports whether the client had any of its share left.
func (s *spaceShares) take(client string, size int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.used[client] >= spaceShare {
		return false
	}
	if s.used == nil {
		s.used = map[string]int{}
	}
	s.used[client] += size + commandOverhead
	return true
}

func (s *spaceShares) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used = nil
}

// checkShare returns an error if space is short, and the client that ctx names has used its share.
func (n *Node) checkShare(ctx context.Context, size int) error {
	client := diskspace.WriterOf(ctx)
	if client == "" {
		return nil
	}
	if n.checkSpace("settings", sharedSpace) == nil {
		n.shares.reset()
	} else if !n.shares.take(client, size) {
		return fmt.Errorf("%w: the disk is full, and this client has used its share of the remaining space", ErrNoLeader)
	}
	return nil
}
