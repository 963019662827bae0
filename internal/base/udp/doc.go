// Package udp adds to UDP sockets what a media server needs: buffers above the
// system limit, replies from the address that a request was sent to, and writes
// that neither block nor drop while the send buffer is briefly full. A [Reader]
// takes several datagrams in one system call. Outside Linux the package falls
// back to the plain socket.
//
// A [Conn] has no goroutine. While datagrams are queued, a timer sends them.
package udp
