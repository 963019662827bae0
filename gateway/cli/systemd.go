package cli

import (
	"context"
	"log/slog"

	"github.com/coreos/go-systemd/v22/daemon"
)

// notifySystemd reports READY=1 when ready is closed and STOPPING=1 when ctx is done, if the service
// manager has set NOTIFY_SOCKET.
func notifySystemd(ctx context.Context, ready <-chan struct{}, log *slog.Logger) {
	notify := func(state string) {
		if _, err := daemon.SdNotify(false, state); err != nil {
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
