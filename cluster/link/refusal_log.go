package link

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/pending"
)

// Limits on warnings about refused connections. A misconfigured node retries several
// times a second, and external clients can connect at any rate.
const (
	warnInterval       = time.Minute // before a warning repeats for the same host
	maxWarningsPerHost = 8           // distinct warnings per host and interval
	maxWarnings        = 128         // distinct warnings in total per interval
	maxReasonSize      = 512         // bytes
)

type refusal struct {
	from   netip.Addr
	reason string
}

// refusalLog remembers the refusals that were recently logged as warnings.
type refusalLog struct {
	mu     sync.Mutex // guards warned
	warned map[refusal]time.Time
}

// shouldWarn reports whether a refusal should be logged as a warning, and records it if
// so.
func (r *refusalLog) shouldWarn(key refusal) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.warned, func(_ refusal, at time.Time) bool { return time.Since(at) >= warnInterval })
	hostCount := 0
	for other := range r.warned {
		if other.from == key.from {
			hostCount++
		}
	}
	if _, seen := r.warned[key]; seen || hostCount >= maxWarningsPerHost || len(r.warned) >= maxWarnings {
		return false
	}
	if r.warned == nil {
		r.warned = map[refusal]time.Time{}
	}
	r.warned[key] = time.Now()
	return true
}

// logRefusal logs why an accepted connection failed.
func (p *Port) logRefusal(c net.Conn, err error) {
	reason := describeRefusal(err).Error()
	reason = reason[:min(len(reason), maxReasonSize)]
	level := slog.LevelDebug
	if p.refusalLog.shouldWarn(refusal{fairshare.Subnet(pending.RemoteAddr(c)), reason}) {
		level = slog.LevelWarn
	}
	host, _, splitErr := net.SplitHostPort(c.RemoteAddr().String()) // the port differs with every connection
	if splitErr != nil {
		host = c.RemoteAddr().String()
	}
	p.log.Log(p.ctx, level, "refused a connection to the cluster port", "host", host, "err", reason)
}

// describeRefusal adds advice to err and removes the details that differ between
// connections.
func describeRefusal(err error) error {
	var op *net.OpError
	var plain tls.RecordHeaderError
	switch {
	case errors.As(err, &op) && op.Op == "remote error":
		return fmt.Errorf("the peer rejected this node's certificate: it has a different --cluster-ca (give it this cluster's), or expects another node here (%w)", op.Err)
	case errors.As(err, &plain):
		return errors.New("the peer sent an invalid TLS record")
	case errors.As(err, &op):
		return fmt.Errorf("%s: %w", op.Op, op.Err) // omits the addresses
	default:
		return err
	}
}
