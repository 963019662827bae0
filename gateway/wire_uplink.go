package gateway

import (
	"fmt"

	"github.com/sluicemedia/sluice/gateway/internal/node/load"
	"github.com/sluicemedia/sluice/gateway/internal/room/uplink"
	"github.com/sluicemedia/sluice/internal/base/flagvalue"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// maxEgress returns --max-egress in bit/s, or 0 if the capacity is learned.
func (c *Config) maxEgress() (int64, error) {
	if c.MaxEgress == "" {
		return 0, nil
	}
	rate, ok := flagvalue.LinkRate(c.MaxEgress)
	if !ok || rate != 0 && rate < 100_000 {
		return 0, fmt.Errorf("max-egress: %.40q is not a rate in bits per second from 100kbit to 10000Gbit, such as 900Mbit", c.MaxEgress)
	}
	return rate, nil
}

// openUplink creates the admission by bit rate.
func (g *Gateway) openUplink() error {
	limit, err := g.cfg.maxEgress()
	if err != nil {
		return err
	}
	g.uplink = uplink.New(uplink.Config{
		Limit: limit, Flows: g.sfu.Flows, Log: g.log, LimitRedundancy: g.media.Sessions.LimitRedundancy,
		Traffic: func() uplink.Traffic {
			media, status := g.media.Sessions.Load(), g.admission.Status()
			return uplink.Traffic{
				Packets: media.Packets, Retransmitted: media.Retransmitted, Dropped: media.SendDrops, Payload: media.Bytes,
				Other:     g.relay.Stats().Sent.Bytes + g.turn.RemoteBytes(),
				Redundant: media.Redundant, FullAt: status.LinkFullAt,
				Viewers: g.media.Sessions.Census(session.RoleViewer).Connected, Room: status.Room,
			}
		},
	})
	g.sfu.LimitBacklogs(g.uplink.AllowBacklog)
	g.whep.AdmitRate = g.uplink.Raise
	return nil
}

// loadStatus returns the state of admission by load and by bit rate together.
func (g *Gateway) loadStatus() load.Status {
	s := g.admission.Status()
	g.uplink.AddTo(&s, g.media.Sessions.Census(session.RoleViewer).Connected)
	return s
}
