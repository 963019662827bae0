package transport

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/pion/datachannel"
	"github.com/pion/sctp"

	"github.com/sluicemedia/sluice/internal/base/memory"
)

const (
	// associationTimeout limits the SCTP handshake. Media continues after it fails.
	associationTimeout = 30 * time.Second
	// maxQueuedChunks limits the unread chunks of a channel, which the receive window
	// counts only by their payload. It is four times a sender's burst of messages, and
	// twice a full window of full packets.
	maxQueuedChunks = 256
)

// serveAssociation runs SCTP on conn until ctx is done or the association ends, and leaves
// conn open. Both sides of a WebRTC association send INIT (RFC 8841 section 9.3), so it does
// not matter that the client's first one may have been dropped.
func (s *channelSet) serveAssociation(ctx context.Context, conn net.Conn, log *slog.Logger, sessionID string) {
	// pion does not report how full its buffers are, so the whole window is charged.
	account := memory.AccountOf(s.session).Part(memory.Sessions)
	defer account.Close()
	account.Set(dataReceiveWindow)
	lent, logs := lentConn{conn}, pionLogs{log}
	interrupt := func() { _ = lent.Close() } // fails only if conn is closed
	defer interrupt()
	stop := context.AfterFunc(ctx, interrupt)
	defer stop()
	timeout := time.AfterFunc(associationTimeout, interrupt)
	association, err := sctp.ClientWithOptions(
		sctp.WithNetConn(newChunkFilter(lent)), sctp.WithLoggerFactory(logs),
		sctp.WithMaxReceiveBufferSize(dataReceiveWindow), sctp.WithMaxReassemblyQueueEntries(maxQueuedChunks),
		sctp.WithEnableInterleaving(false), // with it, pion would limit messages instead of chunks
		sctp.WithMaxMessageSize(uint32(s.maxMessage)),
	)
	timeout.Stop()
	if err != nil {
		log.Debug("SCTP handshake failed", "session", sessionID, "err", err)
		return
	}
	defer s.close()
	defer func() { _ = association.Close() }() // the client may have gone
	for {
		stream, err := association.AcceptStream()
		if err != nil || !s.count() {
			return
		}
		if channel, err := datachannel.Server(stream, &datachannel.Config{LoggerFactory: logs}); err == nil {
			s.add(channel)
		} else { // it did not begin with DATA_CHANNEL_OPEN (RFC 8832)
			_ = stream.Close() // fails only if the association has ended
		}
	}
}

// lentConn is a connection that outlives its user: Close only interrupts reading.
type lentConn struct{ net.Conn }

func (c lentConn) Close() error { return c.SetReadDeadline(time.Now()) }
