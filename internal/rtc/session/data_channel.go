package session

import (
	"net/netip"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// ErrMessageTooLarge is returned by a DataChannel for a message above the size limit.
var ErrMessageTooLarge = transport.ErrMessageTooLarge

// DataChannel is a data channel that a client opened (RFC 8831).
type DataChannel interface {
	// Read returns the next message, which is valid until the next call. A message above
	// 64 KiB causes ErrMessageTooLarge. Nothing can be read after an error. Read must not
	// be called concurrently.
	Read() (message []byte, isText bool, err error)
	// Write sends a text message, and waits while the client is far behind. If the
	// client does not accept its size, the error is ErrMessageTooLarge and the channel
	// stays usable.
	Write(text []byte) error
	// Close closes the channel after the messages that were written, and interrupts Read
	// and Write. It may be called more than once.
	Close()
	// Done returns a channel that is closed by Close or the end of the session.
	Done() <-chan struct{}
}

// DataPeer describes a session whose offer has a section for data channels.
type DataPeer struct {
	Session string // see PublicID
	Role    Role
	Labels  Labels
	Remote  netip.Addr // client address; zero if unknown
}

// DataHandler serves the data channels of sessions.
type DataHandler interface {
	// AcceptsData reports whether the session may have data channels. It must not block.
	AcceptsData(DataPeer) bool
	// ServeData runs on its own goroutine for each channel, and must return once the
	// channel's Done is closed. The channel is closed when it returns.
	ServeData(DataPeer, DataChannel)
}

// SetDataHandler makes later sessions accept data channels. Without a handler, a
// viewer's section for them is rejected and a publisher's offer is refused.
func (t *Table) SetDataHandler(h DataHandler) { t.dataHandler.Store(&h) }

// CheckPublish is like [negotiate.Offer.CheckPublish], but allows a section for data channels if
// the Table has a DataHandler.
func (t *Table) CheckPublish(o *negotiate.Offer) error {
	offer := new(*o) // the caller's stays unchanged
	if t.dataHandler.Load() != nil {
		offer.AcceptData()
	}
	return offer.CheckPublish()
}

// acceptData accepts the offer's data channels if the handler does, and returns the
// function that serves them. Otherwise it returns nil.
func (t *Table) acceptData(s *Session, offer *negotiate.Offer, remote netip.Addr) func(*transport.DataChannel) {
	handler := t.dataHandler.Load()
	if handler == nil || !offer.OffersData() {
		return nil
	}
	peer := DataPeer{Session: s.publicID, Role: s.role, Labels: s.labels, Remote: remote}
	if !(*handler).AcceptsData(peer) {
		return nil
	}
	offer.AcceptData()
	return func(c *transport.DataChannel) { (*handler).ServeData(peer, c) }
}
