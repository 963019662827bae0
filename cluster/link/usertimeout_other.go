//go:build !linux

package link

import "net"

// setUserTimeout does nothing here. Keepalive probes and HTTP/2 pings detect dead
// peers.
func setUserTimeout(net.Conn) error { return nil }
