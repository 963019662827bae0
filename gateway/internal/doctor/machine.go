package doctor

import (
	"context"
	"net/netip"
	"time"
)

// Node describes the configuration of the node to be checked.
type Node struct {
	// Refused holds the configuration errors that prevent the node from starting.
	Refused []error
	Ports   []Port
	// URL is the base URL announced to clients, or "" if they use the listen address.
	URL string
	// Addresses are the addresses advertised in ICE candidates.
	Addresses []netip.Addr
	// Exposed is whether other machines are meant to reach the node.
	Exposed bool
	// MediaOnly limits Exposed to the media port: HTTP stays on loopback.
	MediaOnly bool
	// Cert and Key are the paths of PEM files, or "" if there are none.
	Cert, Key string
	// Local is the base URL at which a running node responds on this machine.
	Local string
	Data  string // data directory
	// Asks is whether clients need a token.
	Asks bool
	// Proxied is whether remote clients reach the node even if it listens on loopback.
	Proxied bool
	// AccessWarnings are unsafe settings that the node starts with anyway.
	AccessWarnings []Result
	// Orphans are the rooms of which the node has last seen orphaned DVR video.
	Orphans []string
	// Dated is whether the node validates timestamps issued elsewhere, as in tokens.
	Dated bool
	// Buffer is the size that the media socket requests for each of its buffers, in
	// bytes.
	Buffer  int
	Servers []Server
	// FFmpeg, if not nil, checks ffmpeg and its encoders. Glance does not call it.
	FFmpeg func(context.Context) []Result `json:"-"`
	// Kafka, if not nil, checks the export to Kafka. Glance does not call it.
	Kafka func(context.Context) []Result `json:"-"`
}

// Port is an address that the node listens on.
type Port struct {
	Setting string // name of the flag, without dashes
	Network string // tcp or udp
	Address string // HOST:PORT
	Spare   bool   // the node can run without this port
}

// Server is a STUN or TURN server that is announced to clients.
type Server struct {
	URI                  string // RFC 7064 or 7065
	Username, Credential string
}

// check is one check of the machine or the configuration.
type check struct {
	id    string
	quick bool // also run by Glance
	run   func(context.Context, *Node) []Result
}

// checks lists the checks in report order.
var checks = []check{
	{"config", false, checkConfig},
	{"port", false, checkPorts},
	{"access", false, checkAccess},
	{"access", false, func(_ context.Context, n *Node) []Result { return n.AccessWarnings }},
	{"certificate", true, checkCertificate},
	{"address", false, checkAddresses},
	{"turn", false, checkICEServers},
	{"clock", true, checkClock},
	{"mtu", true, checkMTU},
	{"buffers", true, checkBuffers},
	{"segmentation", true, checkSegmentation},
	{"files", true, checkFileLimit},
	{"memory", true, checkMemory},
	{"disk", true, checkDiskSpace},
	{"storage", false, checkOrphans},
	{"fsync", false, checkFsync},
	{"ffmpeg", false, checkFFmpeg},
	{"kafka", false, checkKafka},
}

func checkKafka(ctx context.Context, n *Node) []Result {
	if n.Kafka == nil {
		return nil
	}
	return n.Kafka(ctx)
}

func checkFFmpeg(ctx context.Context, n *Node) []Result {
	if n.FFmpeg == nil {
		return nil
	}
	return n.FFmpeg(ctx)
}

// Examine checks a node's configuration and this machine. The node may or may not be
// running.
func Examine(ctx context.Context, n Node) *Report {
	return n.examine(ctx, func(check) bool { return true })
}

// Glance runs the checks of Examine that take milliseconds and have no side effects. A
// node that starts reports the other problems as errors.
func Glance(ctx context.Context, n Node) *Report {
	return n.examine(ctx, func(c check) bool { return c.quick })
}

func (n *Node) examine(ctx context.Context, wanted func(check) bool) *Report {
	began := time.Now()
	r := &Report{Results: []Result{}}
	for _, c := range checks {
		if !wanted(c) {
			continue
		}
		start := time.Now()
		r.add(c.id, start, c.run(ctx, n)...)
	}
	r.Summary.Duration = time.Since(began).Milliseconds()
	return r
}
