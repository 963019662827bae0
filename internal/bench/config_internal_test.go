package bench

import (
	"strings"
	"testing"
	"time"
)

func TestValidate(t *testing.T) {
	valid := func() Config {
		c := DefaultConfig()
		c.WHIP, c.WHEP = "http://127.0.0.1/whip/a", "https://[::1]:8/whep/a"
		return c
	}
	c := valid()
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(*Config){
		"no endpoint":              func(c *Config) { c.WHIP, c.WHEP = "", "" },
		"--whip: \"x\"":            func(c *Config) { c.WHIP = "x" },
		"--whep: \"ftp://x\"":      func(c *Config) { c.WHEP = "ftp://x" },
		"--viewers: no step":       func(c *Config) { c.Viewers = nil },
		"--viewers: -1":            func(c *Config) { c.Viewers = []int{1, -1} },
		"--viewers: 60001":         func(c *Config) { c.Viewers = []int{60_001} },
		"--rooms needs {room}":     func(c *Config) { c.Rooms = 2 },
		"--call needs {publisher}": func(c *Config) { c.Call = 2 },
		"--call must":              func(c *Config) { c.Call = 1 },
		"1 and 2000 streams":       func(c *Config) { c.Rooms, c.Call = 1000, 3 },
		"80000 viewers":            func(c *Config) { c.WHIP, c.WHEP, c.Rooms, c.Viewers = "", "http://h/{room}", 2, []int{40_000} },
		"--duration must":          func(c *Config) { c.Duration = 0 },
		"--settle must":            func(c *Config) { c.Settle = -1 },
		"--join-timeout must":      func(c *Config) { c.JoinTimeout = 0 },
		"--bitrate must":           func(c *Config) { c.Bitrate = 9 },
		"--fps must":               func(c *Config) { c.FrameRate = 121 },
		"--spacing must":           func(c *Config) { c.Spacing = time.Second },
		"--sample must":            func(c *Config) { c.Sample = 0 },
		"--parallel must":          func(c *Config) { c.Parallel = 0 },
		"--ramp must":              func(c *Config) { c.Ramp = -1 },
		"--churn must":             func(c *Config) { c.Churn = 1e9 },
		"--server-pid must":        func(c *Config) { c.ServerPID = -1 },
		"--max-latency must":       func(c *Config) { c.MaxLatency = 0 },
		"--find-limit must":        func(c *Config) { c.FindLimit, c.WHEP = true, "" },
		"--srtp must":              func(c *Config) { c.SRTP = nil },
		"unknown profile \"null\"": func(c *Config) { c.SRTP = []string{"cm", "null"} },
		"\"home\" is not an a":     func(c *Config) { c.Bind = "home" },
	} {
		c := valid()
		change(&c)
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for _, n := range srtpNames {
		if p, ok := srtpProfile(n.name); !ok || p != n.profile {
			t.Errorf("srtpProfile(%q): got %v, %t", n.name, p, ok)
		}
	}
	if got := srtpName(0x7777); got != "0x7777" {
		t.Errorf("name of an unknown profile: got %q, want 0x7777", got)
	}
}
