package transport

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/pion/datachannel"

	"github.com/sluicemedia/sluice/internal/base/chanlock"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// Limits on the data channels of one session.
const (
	maxOpenChannels = 4  // further ones are closed
	maxChannels     = 16 // in the session's lifetime; another one ends the session
	// dataReceiveWindow is the SCTP receive buffer, which all channels share.
	dataReceiveWindow = 2 * negotiate.MaxDataMessage
	// maxUnacknowledged is how many bytes a channel buffers before Write waits.
	maxUnacknowledged = 128 << 10
	// smallMessage is the size of the buffer with which an idle channel waits.
	smallMessage = 1 << 10
)

// Errors of a DataChannel.
var (
	ErrMessageTooLarge = errors.New("session: the data channel message is too large")
	errChannelClosed   = errors.New("session: the data channel is closed")
)

// DataChannel is a data channel that a client opened (RFC 8831). Read and Write may be
// called concurrently with each other.
type DataChannel struct {
	channel    *datachannel.DataChannel
	maxMessage int           // that the client accepts
	drained    chan struct{} // signals that the buffered amount is low; capacity 1
	closed     chan struct{}
	once       sync.Once
	buffer     []byte         // of Read
	writeMu    chanlock.Mutex // lets one Write at a time wait for drained
}

// Read returns the next message, which is valid until the next call. It returns
// ErrMessageTooLarge for a message above negotiate.MaxDataMessage, and no message can be
// read after that.
func (c *DataChannel) Read() (message []byte, isText bool, err error) {
	buffer := c.buffer
	n, isText, err := c.channel.ReadDataChannel(buffer)
	if errors.Is(err, io.ErrShortBuffer) { // the message is still queued
		buffer = make([]byte, negotiate.MaxDataMessage)
		n, isText, err = c.channel.ReadDataChannel(buffer)
	}
	switch {
	case errors.Is(err, io.ErrShortBuffer):
		return nil, false, ErrMessageTooLarge
	case err != nil:
		return nil, false, fmt.Errorf("session: read a data channel: %w", err)
	}
	return buffer[:n], isText, nil
}

// Write sends a text message. It waits while the client has not acknowledged
// maxUnacknowledged bytes. It returns ErrMessageTooLarge if the client's offer does not
// allow the message's size, and the channel then stays usable.
func (c *DataChannel) Write(text []byte) error {
	if len(text) > c.maxMessage {
		return ErrMessageTooLarge
	}
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	for c.channel.BufferedAmount() >= maxUnacknowledged {
		select {
		case <-c.drained:
		case <-c.closed:
			return errChannelClosed
		}
	}
	if _, err := c.channel.WriteDataChannel(text, true); err != nil {
		return fmt.Errorf("session: write a data channel: %w", err)
	}
	return nil
}

// Close closes the channel after the messages that were written, and interrupts Read and
// Write. It may be called more than once.
func (c *DataChannel) Close() {
	c.once.Do(func() {
		close(c.closed)
		_ = c.channel.Close()                     // fails only if the association has ended
		_ = c.channel.SetReadDeadline(time.Now()) // Read would wait for the client to close its side
	})
}

// Done returns a channel that is closed by Close, which the end of the session calls too.
func (c *DataChannel) Done() <-chan struct{} { return c.closed }

// channelSet runs a handler for each data channel of a session.
type channelSet struct {
	session    Session
	serve      func(*DataChannel)
	maxMessage int
	wg         sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	open   map[*DataChannel]struct{}
	total  int
	closed bool
}

// newChannelSet returns nil if serve is nil.
func newChannelSet(s Session, serve func(*DataChannel), maxMessage int) *channelSet {
	if serve == nil {
		return nil
	}
	return &channelSet{session: s, serve: serve, maxMessage: maxMessage, open: map[*DataChannel]struct{}{}}
}

// count counts a stream that the client opened. At the limit it ends the session and
// returns false, because pion keeps state even for a stream that was refused.
func (s *channelSet) count() bool {
	s.mu.Lock()
	s.total++
	exceeded := s.total > maxChannels
	s.mu.Unlock()
	if exceeded {
		s.session.End(diagnosis.CauseTooMany)
	}
	return !exceeded
}

// add serves a channel, or closes it if too many are open.
func (s *channelSet) add(channel *datachannel.DataChannel) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || len(s.open) >= maxOpenChannels {
		_ = channel.Close() // fails only if the association has ended
		return
	}
	c := &DataChannel{
		channel: channel, maxMessage: s.maxMessage, buffer: make([]byte, smallMessage),
		drained: make(chan struct{}, 1), closed: make(chan struct{}),
	}
	channel.SetBufferedAmountLowThreshold(maxUnacknowledged / 2)
	channel.OnBufferedAmountLow(func() {
		select {
		case c.drained <- struct{}{}:
		default: // a signal is already pending
		}
	})
	s.open[c] = struct{}{}
	s.wg.Go(func() {
		s.serve(c)
		c.Close()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.open, c)
	})
}

// close closes all channels and waits for their handlers.
func (s *channelSet) close() {
	s.mu.Lock()
	s.closed = true
	for c := range s.open {
		c.Close()
	}
	s.mu.Unlock()
	s.wg.Wait()
}
