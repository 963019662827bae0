// Package turnsrv is a STUN and TURN server (RFC 8489, RFC 8656) that relays only
// to the media addresses of this cluster.
//
// pion/turn handles requests and owns the allocations, permissions and channels,
// with their timers and nonces. Relayed data bypasses it. A packetConn wraps each
// socket or connection for pion: it diverts ChannelData and Send indications, and
// corrects pion's responses (response.go). An allocation relays data between its
// client and its peers. It reaches local media in memory (Config.Open), and other
// nodes through its own UDP socket, which it opens on first use.
//
// The server runs one goroutine for each UDP socket, listener, allocation and
// relay socket, and two for each connection. Close stops them and waits.
//
// Server.mu, packetConn.mu and allocation.mu are held briefly and never nested.
// pion holds its own locks during callbacks, so this package never calls pion
// with a lock held.
package turnsrv
