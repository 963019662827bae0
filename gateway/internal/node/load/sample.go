package load

import "time"

// Role is the kind of session to be admitted.
type Role uint8

// The roles. Publishers are still admitted after viewers are refused, because a room is
// useless without its publisher.
const (
	Viewer Role = iota
	Publisher
	roles
)

func (r Role) String() string {
	if r == Publisher {
		return "publisher"
	}
	return "viewer"
}

// Media holds the statistics of the media path. Counters are cumulative.
type Media struct {
	Busy       float64       // share of the time that the busiest shard worked
	Delay      time.Duration // longest recent packet delay
	PacketsIn  uint64        // from publishers
	PacketsOut uint64        // to viewers
	SendDrops  uint64        // of PacketsOut, dropped because the link was full; not those of one slow viewer
	Backlog    time.Duration // for how long most sockets have had unsent data without a break
	RecvDrops  uint64        // datagrams that the media socket had no room for
	Joins      uint64        // viewers that have connected
	Publishes  uint64        // publishers that have connected
	Idle       int           // connected viewers that currently receive no media
}

// Sample holds all measurements taken at one time.
type Sample struct {
	Media
	Census
	Limits
	At    time.Time
	CPU   time.Duration // used by the process so far
	Cores int           // that the process may use
	Sched time.Duration // how long goroutines waited for a processor, p99 since the last sample

	children time.Duration // CPU time of child processes so far
}

// Limits are the resource limits of the process. The zero value means none.
type Limits struct {
	Quota       float64 // CPU quota, in cores
	Throttled   float64 // share of the recent periods in which the quota was used up
	Memory      uint64  // bytes that the process needs
	MemoryLimit uint64  // bytes that it may use
}

// capacity returns the CPU time that the process may use, in cores. Cores alone is not
// enough, because the runtime rounds a quota up, to at least two.
func (s *Sample) capacity() float64 {
	if s.Quota > 0 {
		return min(s.Quota, float64(s.Cores))
	}
	return float64(s.Cores)
}

// Census counts sessions by role.
type Census struct {
	Connected  [roles]int
	Connecting [roles]int // answered, and not connected yet
}

// Reason is the reason for refusing a session.
type Reason string

// The reasons. ReasonCPU and ReasonShards are based on predicted load.
const (
	ReasonNone      Reason = ""
	ReasonCPU       Reason = "cpu"           // of the process
	ReasonShards    Reason = "shards"        // of the busiest shard
	ReasonJoins     Reason = "joins"         // pending joins would keep the CPUs busy for too long
	ReasonDelay     Reason = "packet_delay"  // packets wait too long
	ReasonSched     Reason = "sched_delay"   // goroutines wait too long
	ReasonSendDrops Reason = "send_drops"    // packets to viewers are dropped because the link is full
	ReasonSendQueue Reason = "send_queue"    // the link does not keep up, and nothing is dropped yet
	ReasonThrottled Reason = "cpu_throttled" // the control group uses up its CPU quota
	ReasonMemory    Reason = "memory"        // near the memory limit
	ReasonRecvDrops Reason = "receive_drops" // the media socket is not read fast enough
)

// Reasons returns all reasons except ReasonNone.
func Reasons() []Reason {
	return []Reason{
		ReasonCPU, ReasonShards, ReasonJoins, ReasonDelay, ReasonSched, ReasonSendDrops, ReasonRecvDrops,
		ReasonSendQueue, ReasonThrottled, ReasonMemory,
	}
}
