package listener

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"syscall"

	"github.com/sluicemedia/sluice/gateway/internal/node/ports"
	"github.com/sluicemedia/sluice/internal/base/errno"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// maxPortAttempts limits the search for a port that is free for both TCP and UDP.
const maxPortAttempts = 20

// Media is the media port: the session table's UDP socket and an ICE-TCP listener.
type Media struct {
	Sessions *session.Table
	tcp      net.Listener // nil if another program has the TCP port
}

// ListenMedia opens the media port and creates the session table. If the TCP port is in
// use, for example 443 by a web server, media uses only UDP.
func ListenMedia(p *ports.Ports, cfg session.Config, log *slog.Logger) (*Media, error) {
	for attempt := 1; ; attempt++ {
		// TCP chooses the port, because its listener is cheaper to discard than a table.
		tcp, err := p.Listen(ports.ICE, cfg.Media.String())
		if errno.Is(err, syscall.EADDRINUSE) {
			sessions, udpErr := session.NewTable(cfg, log)
			if udpErr != nil { // most likely another node
				return nil, udpErr
			}
			log.Warn("no media over TCP: its port is in use; choose another with --media", "err", err)
			return &Media{Sessions: sessions}, nil
		}
		if err != nil {
			return nil, err
		}
		withTCP := cfg
		withTCP.TCP = true
		if addr, ok := tcp.Addr().(*net.TCPAddr); ok {
			withTCP.Media = netip.AddrPortFrom(cfg.Media.Addr(), uint16(addr.Port))
		}
		sessions, err := session.NewTable(withTCP, log)
		if err == nil {
			return &Media{sessions, tcp}, nil
		}
		err = errors.Join(err, tcp.Close())
		if cfg.Media.Port() != 0 || attempt == maxPortAttempts || !errno.Is(err, syscall.EADDRINUSE) {
			return nil, err
		}
	}
}

// ServeTCP accepts ICE-TCP connections until Close, and returns when they have ended.
func (m *Media) ServeTCP() {
	if m.tcp == nil {
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		c, err := m.tcp.Accept()
		if err != nil { // closed; package ports retries temporary errors
			return
		}
		wg.Go(func() { m.Sessions.ServeTCP(c) })
	}
}

// Close ends all sessions and closes the port.
func (m *Media) Close() error { return errors.Join(m.Sessions.Close(), closeAll(m.tcp)) }
