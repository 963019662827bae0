package relay

import "net"

// configureConn tunes the TCP socket under conn, if there is one, for media.
func configureConn(conn net.Conn) {
	for {
		switch c := conn.(type) {
		case *net.TCPConn:
			_ = c.SetNoDelay(true) // already the default; a failure only adds latency
			tune(c)
			return
		case interface{ NetConn() net.Conn }: // TLS and the wrappers of cluster/link
			conn = c.NetConn()
		default:
			return
		}
	}
}
