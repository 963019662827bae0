package cli

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"time"
)

// notifySystemd reports READY=1 when ready is closed and STOPPING=1 when ctx is done, as
// sd_notify(3) does. It returns at once unless the service manager has set NOTIFY_SOCKET.
func notifySystemd(ctx context.Context, ready <-chan struct{}, log *slog.Logger) {
	socket := os.Getenv("NOTIFY_SOCKET") //nolint:forbidigo // set by the service manager, and not a setting
	if socket == "" {
		return
	}
	notify := func(state string) {
		if err := sendDatagram(socket, state); err != nil {
			log.Warn("cannot notify systemd", "state", state, "err", err)
		}
	}
	notify("STATUS=Waiting for the registry")
	select {
	case <-ready:
		notify("READY=1\nSTATUS=Serving")
		<-ctx.Done()
	case <-ctx.Done():
	}
	notify("STOPPING=1\nSTATUS=Draining")
}

// sendDatagram writes to a Unix socket. A name that starts with @ is an abstract one.
func sendDatagram(socket, message string) error {
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return err
	}
	if err = conn.SetWriteDeadline(time.Now().Add(time.Second)); err == nil {
		_, err = conn.Write([]byte(message))
	}
	return errors.Join(err, conn.Close())
}
