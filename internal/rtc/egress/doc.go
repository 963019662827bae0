// Package egress encrypts media and sends it to viewers.
//
// It deals only with keys, addresses and bytes, not with rooms, HTTP or ICE. A [Plane]
// owns the sending side of the media sockets. A [Viewer] is the egress state of one
// WHEP session: SRTP keys, an address, and one [Stream] per media section. A Stream
// keeps one SSRC for the whole session, whichever track feeds it. It rewrites payload
// types, sequence numbers, timestamps and header extensions so that the viewer sees a
// continuous stream.
//
// # Packets
//
// A [packet.Packet] is shared by all viewers and is copied only for a retransmission or redundancy.
// [Stream.Write] queues it. The viewer's shard dequeues video when the frame is
// complete or after a millisecond, and audio immediately. It works in short slices:
// audio goes ahead of video, and sources take turns (scheduler.go).
//
// The shard serves one viewer at a time: it writes that viewer's RTP header and encrypts
// the shared payload directly into the arena of a batch (batch.go). A viewer's packets are
// adjacent there and form one message that the kernel segments (UDP_SEGMENT), and a
// full batch takes one system call. Messages that do not fit the socket's buffer wait
// in a bounded queue (overflow.go). Large bursts are spread over a few milliseconds.
//
// A stream that is bound with a backlog sends that first (catchup.go), at a rate
// controlled by transport-wide feedback (ratecontrol.go). That feedback also measures the
// link (capacity.go, policer.go). The pacer (pacer.go) keeps all video within it: the backlog,
// live packets, retransmissions (repairs.go) and FlexFEC. See ADR 97. A viewer without that
// feedback has rules of its own (blindstart.go).
//
// A viewer that loses packets gets redundancy (redundancy.go): earlier audio with each
// packet (red.go), and FlexFEC for video (flexfec.go). If repairs come late, its playout
// delay grows (playout.go).
//
// With bandwidth adaptation (link.go), all of a viewer's video carries transport-wide
// sequence numbers. Package adapt chooses a layer from the feedback, and the pacer sends
// probe padding and paces keyframes on constrained links.
//
// Outgoing packets are identified by 64-bit packet indexes, which include the rollover
// counter of RFC 3711 and so are unambiguous. A history maps each index to its source
// packet. A lost packet is fetched from the [packet.Source] and retransmitted as RTX (RFC
// 4588), or as an identical packet if RTX was not negotiated. A window of used indexes
// ensures that no index encrypts two different packets, which under GCM would reveal
// the authentication key.
//
// # Goroutines
//
// A plane has one shard (shard.go) per socket. The shard's goroutine sends live packets,
// paces catch-ups and sends sender reports. Between two slices, it lets other goroutines
// use its processor (yield.go). Viewers have no goroutines: their RTCP is handled on the
// caller's goroutine, with a separate batch.
//
// # Locks
//
// The lock order is: the caller's locks; shard.owner or Plane.borrowMu; Viewer.mu; then
// one of overflow.mu, queue.mu, scheduler.mu, Plane.mu and shard.mu. shard.mu may also be
// acquired under Plane.mu.
//
// Write takes only the last of these levels, briefly, so a track's read goroutine never
// waits for a viewer's encryption. Source methods are never called with Viewer.mu or a
// later lock held. They are called from inside Bind and Start, so a source may hold a
// lock around those calls only if its own methods do not take it.
//
// A viewer's packets are encrypted under Viewer.mu. Packets in different batches may be
// sent in a different order than they were encrypted, which to the receiver looks like
// network reordering.
package egress
