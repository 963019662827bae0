package metrics

import (
	"github.com/sluicemedia/sluice/gateway/internal/node/load"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Rooms returns the source for rooms and for the packets of publishers.
func Rooms(rooms *sfu.Rooms) Source {
	return func(out Sink) {
		s := rooms.Stats()
		Gauge(out, "sluice_rooms", "Rooms on this node, including those relayed from other nodes.", s.Rooms)
		Gauge(out, "sluice_publications", "Publications that have a publisher, here or on a node that relays them.", s.Publications)
		Gauge(out, "sluice_subscriptions", "Viewers subscribed to a room on this node, including those that wait for a publisher.", s.Subscriptions)
		Counter(out, "sluice_unplayable_total", "Tracks that were not sent to a viewer because it lacks the codec.", s.Unplayable)
		Counter(out, "sluice_rtp_in_packets_total", "RTP packets received from publishers, directly or relayed by another node.", s.Packets)
		Counter(out, "sluice_rtp_in_bytes_total", "Payload bytes received from publishers, directly or relayed by another node.", s.Bytes)
		Counter(out, "sluice_rtp_in_lost_total", "Packets from publishers that never arrived.", s.Lost)
		Counter(out, "sluice_rtp_in_duplicates_total", "Duplicate packets from publishers.", s.Duplicates)
		Counter(out, "sluice_rtp_in_malformed_total", "Datagrams from publishers that are not valid RTP.", s.Malformed)
		Counter(out, "sluice_nack_total", "Packets that publishers were asked to retransmit.", s.NACKs)
		Counter(out, "sluice_nack_recovered_total", "Packets that arrived after a retransmission request.", s.Recovered)
		Counter(out, "sluice_keyframe_requests_total", "Keyframe requests sent to publishers.", s.PLIs)
		for i, cause := range sfu.LayerCauses {
			Counter(out, "sluice_layer_changes_total", "Changes of a viewer's video layer, by cause.", s.Changes[i], "cause", string(cause))
		}
		Gauge(out, "sluice_viewers_lowered", "Viewers that receive a lower layer because of their bandwidth, not counting those that receive only audio.", s.Lowered)
		Gauge(out, "sluice_viewers_paused", "Viewers whose bandwidth allows only audio.", s.Paused)
	}
}

// Sessions returns the source for sessions and for the packets to viewers.
func Sessions(table *session.Table) Source {
	return func(out Sink) {
		s := table.Stats()
		for role, states := range s.Sessions {
			GaugeBy(out, "sluice_sessions", "Open sessions, by role and state.", "state", states, "role", string(role))
		}
		for role, causes := range s.Troubled {
			GaugeBy(out, "sluice_session_causes", "Open sessions with a problem, by role and cause.", "cause", causes, "role", string(role))
		}
		for role, causes := range s.Ended {
			CounterBy(out, "sluice_session_end_total", "Ended sessions, by role and cause.", "cause", causes, "role", string(role))
		}
		CounterBy(out, "sluice_viewer_handshakes_total", "DTLS handshakes of viewers, by result.", "result",
			map[string]uint64{"done": s.Handshakes.Done, "failed": s.Handshakes.Failed})
		Gauge(out, "sluice_viewer_handshakes", "DTLS handshakes of viewers in progress.", s.Handshakes.UnderWay)
		Gauge(out, "sluice_viewer_handshakes_waiting", "Viewers whose DTLS handshake is queued.", s.Handshakes.Waiting)
		CounterBy(out, "sluice_ice_checks_total", "Connectivity checks from viewers, by result.", "verdict", s.Checks)
		CounterBy(out, "sluice_datagrams_dropped_total", "Datagrams that the media socket received and the node discarded, by reason.", "reason", s.Drops)

		e := s.Egress
		Counter(out, "sluice_rtp_out_packets_total", "RTP packets sent to viewers, without retransmissions.", e.Packets)
		Counter(out, "sluice_rtp_out_bytes_total", "Payload bytes sent to viewers, without retransmissions.", e.Bytes)
		Counter(out, "sluice_rtp_out_retransmitted_total", "Packets retransmitted to viewers.", e.Retransmitted)
		Counter(out, "sluice_rtp_out_redundant_bytes_total", "Bytes of FlexFEC and redundant audio sent to viewers because of their loss.", e.Redundant)
		Counter(out, "sluice_rtp_out_dropped_total", "Packets to viewers dropped because the socket, the link or the viewer's connection stayed full.", e.Dropped)
		Counter(out, "sluice_rtp_out_oversize_total", "Packets not sent to viewers because they exceed the maximum packet size.", e.Oversize)
		Counter(out, "sluice_rtp_out_errors_total", "Datagrams to viewers that could not be written.", e.WriteErrors)
		Gauge(out, "sluice_egress_viewers", "Viewers that are receiving media.", e.Viewers)
		Gauge(out, "sluice_egress_catching_up", "Streams that are being paced: from the keyframe cache, or because their link is narrow.", e.CatchingUp)
		Counter(out, "sluice_probes_total", "Bandwidth probes sent to viewers.", e.Probes)
	}
}

// Load returns the source for the node's load and for admission.
func Load(status func() load.Status) Source {
	return func(out Sink) {
		s := status()
		GaugeBy(out, "sluice_load", "Utilization from 0 to 1, without the cost of joins: cpu is the process's share of its CPUs, and shards is the busy time of the busiest sending goroutine.", "signal",
			map[string]float64{"cpu": s.CPU, "shards": s.Shards})
		Gauge(out, "sluice_load_memory", "Share of the memory limit that the process needs; 0 without a limit.", s.Memory)
		Gauge(out, "sluice_load_limit", "Utilization up to which viewers are admitted, from 0 to 1; lowered after an overload.", s.Limit)
		GaugeBy(out, "sluice_load_delay_seconds", "Recent delay of packets to viewers (maximum) and of goroutines (p99).", "signal",
			map[string]float64{"packets": s.Delay.Seconds(), "goroutines": s.Sched.Seconds()})
		Counter(out, "sluice_media_socket_dropped_total", "Datagrams dropped because the media socket's receive buffer was full.", s.RecvDrops)
		Gauge(out, "sluice_viewer_cost", "Estimated utilization, from 0 to 1, that one more viewer adds.", s.ViewerCost)
		Gauge(out, "sluice_viewers_left", "Estimate of how many more viewers the node would admit if they arrived gradually.", s.Room)
		for _, role := range []load.Role{load.Viewer, load.Publisher} {
			Bool(out, "sluice_admission_open", "1 while offers of a role are admitted, 0 while they are refused for load.", !s.Closed[role], "role", role.String())
			Counter(out, "sluice_admission_admitted_total", "Admitted offers, by role.", s.Admitted[role], "role", role.String())
			CounterBy(out, "sluice_admission_refused_total", "Offers refused for load, by role and reason.", "reason", s.Refused[role], "role", role.String())
		}
	}
}
