// Package link implements the cluster port: the single TCP port over which nodes
// exchange raft traffic, media and HTTP/2 requests. With a certificate authority,
// a [Port] uses mutual TLS. Without one it uses plaintext and is restricted to
// loopback; the first byte of a connection then selects the protocol, and node
// names are not verified.
//
// Dead peers are detected quickly. A dial times out after 500 ms (see
// [WithDialTimeout]), and a connection to an unresponsive peer is dropped within
// two seconds, whether or not it is idle.
//
// A Port runs one goroutine that accepts, one for each handshake in progress, and
// those of the HTTP server. Close closes all connections, including those that
// were handed to callers, and waits for the goroutines.
//
// Port.mu guards the open connections and listeners. It is not held during I/O.
package link
