// Package sfu holds the rooms of this node and forwards RTP packets from
// publishers to viewers without decoding them.
//
// A room holds publications by name. A publication outlives its publisher's session:
// viewers subscribe to the name, so a publisher that reconnects or takes over feeds the
// same viewers. A [Claim] is one publisher's session on a publication, a [Track] is one
// incoming RTP stream, and a [Subscription] is one viewer's session.
//
// A transcoder adds layers with [Track.Derive], as [Offer].Demand asks for them. Each
// viewer chooses among the layers whose codec it accepts.
//
// # Goroutines
//
// Each Track has a goroutine that reads its [Source] and writes every packet to the
// viewers until the Source ends. While that goroutine waits, a Source can do its work on
// another with [Track.TryReceive]; "read goroutine" means whichever does the work.
// Each Claim with tracks has a goroutine that sends
// feedback (NACKs and keyframe requests) and monitors simulcast layers, so neither
// viewers nor the packet path wait for the publisher's socket.
//
// The Ended callbacks of [ClaimConfig] and [SubscriptionConfig] run on their own
// goroutines. [Config].OnEvent, OnLayer and a subscription's OnAir and LayersChanged run on the
// goroutine that changed the room, after it releases the room's lock. Track and
// feedback goroutines hand these callbacks to a new goroutine instead. [Rooms.Close]
// waits for all of these goroutines.
//
// # Scaling
//
// A packet costs one call per viewer; no other per-packet cost grows with the number of
// viewers. Packet memory is allocated in slabs. Joining and leaving take constant time.
// room.refresh visits every subscription when the room's publications change.
// Subscriptions that wait for a simulcast layer or a program switch are kept in a
// separate set (see room.refreshPending), so a layer selection or a keyframe does not
// cause work for all viewers.
//
// # Locks
//
// Locks are acquired in this order:
//
//	room.mu   room membership and bindings
//	Track.mu  the viewer list and keyframe cache; held during fan-out
//	egress    the viewer's locks, inside Stream.Write, Bind and Unbind
//
// Rooms.mu (the set of rooms), receiver.mu (loss, keyframe requests, counters),
// claimTiming.mu (clocks) and the mutex of Rooms.events are leaf locks: no other lock is
// acquired while one is held. Retransmission lookups take no lock.
package sfu
