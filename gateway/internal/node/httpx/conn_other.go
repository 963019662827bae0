//go:build !linux

package httpx

import (
	"net"
	"time"
)

func setUserTimeout(*net.TCPConn, time.Duration) {}
