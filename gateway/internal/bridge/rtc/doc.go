// Package rtc pulls streams from WHEP servers and pushes streams to WHIP servers.
//
// The server must be reachable over UDP at one of its candidates. Offers have no candidates,
// so they reveal no private addresses, and the server learns the node's address from its
// connectivity checks. STUN servers, TURN, ICE-TCP and mDNS are not used.
package rtc
