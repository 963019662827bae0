// Package bench is a load generator for any WHIP and WHEP server. It runs publishers
// of a synthetic H264 and Opus stream and any number of viewers, each of
// which the server sees as a complete WebRTC peer.
//
// Run publishes, joins the viewers, measures, and deletes every session that it
// created. It returns a Report, whose JSON form is the output of
// `sluice bench --json`. Other programs rely on that form: fields may be added but
// not removed.
//
// # Accuracy
//
// Every packet carries a stamp with a number and its send time. One viewer in
// Config.Sample decrypts its packets and reads the stamps, which gives end-to-end
// latency and loss. The arrival time is the kernel's receive timestamp, so a
// generator that reads late does not count against the server. The other viewers
// read only headers and derive loss from the server's sequence numbers. Packets that
// the generator dropped itself are counted, and Generator.Limit marks a step in which
// the generator was the bottleneck.
//
// Viewers do not use UDP_GRO, although it would make the generator cheaper. On a
// single machine it would also spare a server that sends with UDP_SEGMENT the
// segmentation work that it has to do for a remote receiver.
//
// # Goroutines and locks
//
// On Linux one thread reads the sockets of all viewers (poller); elsewhere each
// socket has a goroutine (portableNetwork). One goroutine sends the viewers' receiver
// reports and consent checks, and each publisher runs a few more. A viewer has its own
// goroutine only while it joins. fleet.mu guards all counters, and the reader holds
// it while it processes datagrams. The lock order is fleet.mu, then pipe.mu.
package bench
