package gateway

import (
	"strings"
	"testing"
	"time"
)

func TestCheckProxies(t *testing.T) {
	for want, cfg := range map[string]Config{
		"--trusted-proxies": {ProxyProtocol: true},
		"http-idle-timeout": {HTTPIdleTimeout: -time.Second},
	} {
		if err := cfg.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error that names %s", err, want)
		}
	}
}
