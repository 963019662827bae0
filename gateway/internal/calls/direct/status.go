package direct

import (
	"maps"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
)

// Status is a room's plan with the measurements behind it.
type Status struct {
	Mode         string       `json:"mode"`
	Reason       *string      `json:"reason"`
	Limit        int          `json:"limit"`
	Participants int          `json:"participants"`
	Standby      []string     `json:"standby"`
	Peers        []PeerStatus `json:"peers"`
}

// PeerStatus is a peer with its last report.
type PeerStatus struct {
	Peer
	Identity string  `json:"identity"`
	Uplink   int64   `json:"uplink"`
	Bitrate  int64   `json:"bitrate"`
	RTT      float64 `json:"rtt_ms"`
	Loss     float64 `json:"loss"`
	// MeshBitrate is the uplink that the peer needs to send to all others directly.
	MeshBitrate int64  `json:"mesh_bitrate"`
	Paths       []Path `json:"paths"`
}

// Status returns the state of a room's call. Only the room's owner knows it.
func (s *Service) Status(room string) Status {
	settings, _ := s.cfg.Settings(room)
	idle := &call{}
	idle.update(&observation{now: time.Now(), settings: settings})
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.calls[room]; c != nil && c.plan.Mode != "" {
		return c.status()
	}
	return idle.status()
}

func (c *call) status() Status {
	plan := &c.plan
	status := Status{Mode: plan.Mode, Reason: plan.Reason, Limit: plan.Limit, Participants: c.size, Standby: plan.Standby, Peers: []PeerStatus{}}
	for _, listed := range plan.Peers {
		receivers := c.size - 1
		for _, other := range plan.Peers {
			if !other.Subscribe && other.Participant != listed.Participant {
				receivers--
			}
		}
		p := c.peers[listed.Participant]
		r := &p.report
		status.Peers = append(status.Peers, PeerStatus{
			Peer: listed, Identity: p.Person.Identity, Uplink: r.Uplink, Bitrate: r.Bitrate, RTT: r.RTT, Loss: r.Loss,
			MeshBitrate: r.Bitrate * int64(receivers), Paths: append([]Path{}, p.paths...),
		})
	}
	return status
}

// Collect is a metrics.Source.
func (s *Service) Collect(out metrics.Sink) {
	modes, standby := map[string]int{modeDirect: 0, modeGateway: 0}, 0
	s.mu.Lock()
	for _, c := range s.calls {
		modes[c.decision.mode()]++
		standby += len(c.plan.Standby)
	}
	changes := maps.Clone(s.pathChanges)
	s.mu.Unlock()
	metrics.GaugeBy(out, "sluice_direct_calls", "Calls in rooms that allow direct connections.", "mode", modes)
	metrics.Gauge(out, "sluice_direct_standby_publications", "Publications that are paused at the gateway because all receivers get them directly.", standby)
	metrics.CounterBy(out, "sluice_direct_path_changes_total", "Moves of a publication between the gateway and a direct connection to one receiver.", "cause", changes)
}
