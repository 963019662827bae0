package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/relay"
)

// Registry returns the source for the local registry.
func Registry(registry *cluster.Node) Source {
	return func(out Sink) {
		s := registry.Stats()
		Gauge(out, "sluice_registry_applied_index", "Index of the last registry log entry that this node has applied.", s.Applied)
		Bool(out, "sluice_registry_leader", "1 while this node is the registry's leader.", s.Leader)
		Bool(out, "sluice_registry_failed", "1 while the registry's disk writes fail.", s.Failed)
		Counter(out, "sluice_registry_write_errors_total", "Registry writes that were not committed, for lack of a leader or because of a disk error.", s.WriteErrors)
		buckets := map[float64]uint64{}
		for i, bound := range cluster.WriteBounds() {
			buckets[bound.Seconds()] = s.WriteBuckets[i]
		}
		desc := prometheus.NewDesc("sluice_registry_write_seconds", "Time to commit a registry write to disk.", nil, nil)
		out <- prometheus.MustNewConstHistogram(desc, s.Writes, s.WriteTime.Seconds(), buckets)
	}
}

// Cluster returns the source for the members of a cluster, as the node self sees them.
func Cluster(registry *cluster.Node, self string) Source {
	return func(out Sink) {
		states, silent := map[cluster.State]int{cluster.Up: 0, cluster.Draining: 0, cluster.Dead: 0}, 0
		for _, m := range registry.Members() {
			states[m.State]++
			if _, reported := registry.Load(m.Node); !reported && m.Node != self && m.State != cluster.Dead {
				silent++
			}
		}
		GaugeBy(out, "sluice_cluster_members", "Nodes of the cluster, by state.", "state", states)
		Gauge(out, "sluice_cluster_unheard", "Nodes that are not declared dead but have sent no recent heartbeat to this one.", silent)
		Bool(out, "sluice_cluster_quorum", "1 while this node knows a leader that accepts writes.", registry.Status().Quorum)
	}
}

// Relay returns the source for the media that this node exchanges with others.
func Relay(r *relay.Relay) Source {
	return func(out Sink) {
		s := r.Stats()
		GaugeBy(out, "sluice_relay_links", "Connections that carry a room between this node and another, by direction.", "direction",
			map[string]int{"out": s.Links, "in": s.Pulls})
		CounterBy(out, "sluice_relay_packets_total", "RTP packets between this node and others, by direction.", "direction",
			map[string]uint64{"out": s.Sent.Packets, "in": s.Received.Packets})
		CounterBy(out, "sluice_relay_bytes_total", "Bytes of RTP packets between this node and others, by direction.", "direction",
			map[string]uint64{"out": s.Sent.Bytes, "in": s.Received.Bytes})
		Counter(out, "sluice_relay_dropped_total", "Video packets dropped because a link to another node was too slow.", s.Dropped)
	}
}
