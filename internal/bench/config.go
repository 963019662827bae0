package bench

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"runtime"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/srtp/v3"
)

// Config describes the server under test and the load to generate.
type Config struct {
	WHIP  string // endpoint to publish to; empty if another client publishes
	WHEP  string // endpoint to play from; empty to publish only
	Token string // optional bearer token for both endpoints

	// Rooms is the number of rooms; 0 means 1. The room's number replaces "{room}" in the
	// endpoints.
	Rooms int
	// Call, if not 0, is the number of participants in each room. Each publishes a stream
	// and plays those of the others, so Viewers is ignored. The publishing participant's
	// number replaces "{publisher}" in the endpoints.
	Call int
	// Browser makes the clients negotiate transport feedback and RTX. Viewers then send
	// that feedback, request lost packets, and accept redundant audio and FlexFEC.
	Browser bool
	// Loss is the percentage of RTP packets that each viewer discards. If it is not 0, viewers
	// also report a round trip of 100 ms.
	Loss float64

	Viewers  []int         // viewers of each stream in each step
	Duration time.Duration // how long each step is measured
	Settle   time.Duration // pause between the joins and the measurement

	Bitrate        int           // video bitrate in bit/s
	FrameRate      int           // video frames per second; 0 means 30
	NoAudio        bool          // publish only video
	Spacing        time.Duration // gap between the packets of a frame; 0 sends them back to back
	IgnoreRequests bool          // ignore keyframe requests

	SRTP        []string      // profiles that viewers offer, in order of preference
	Sample      int           // one viewer in Sample decrypts the media
	Parallel    int           // maximum number of concurrent joins
	Ramp        float64       // joins per second; 0 means unlimited
	Churn       float64       // viewers replaced per second while measuring
	JoinTimeout time.Duration // for each join, and for publishing
	Bind        string        // local address; empty uses the source address of the route to the server
	Insecure    bool          // skip TLS certificate verification

	ServerPID  int // server process to monitor; 0 for none
	ServerCore int // core that the server is pinned to; negative for none

	FindLimit  bool          // after the steps of Viewers, add viewers until the server or the generator is saturated
	MaxLatency time.Duration // highest p99 latency that FindLimit accepts

	// Progress, if not nil, receives progress messages.
	Progress func(text string)

	network func(*fleet) (network, error) // nil selects the platform's default
}

// srtpNames lists the SRTP profiles by their names in flags and reports.
var srtpNames = []struct {
	name    string
	profile dtls.SRTPProtectionProfile
}{
	{"cm", dtls.SRTP_AES128_CM_HMAC_SHA1_80},
	{"gcm128", dtls.SRTP_AEAD_AES_128_GCM},
	{"gcm256", dtls.SRTP_AEAD_AES_256_GCM},
}

func srtpProfile(name string) (dtls.SRTPProtectionProfile, bool) {
	for _, n := range srtpNames {
		if n.name == name {
			return n.profile, true
		}
	}
	return 0, false
}

func srtpName(p srtp.ProtectionProfile) string {
	for _, n := range srtpNames {
		if srtp.ProtectionProfile(n.profile) == p {
			return n.name
		}
	}
	return fmt.Sprintf("%#04x", uint16(p))
}

func (c *Config) frameRate() int { return cmp.Or(c.FrameRate, defaultFrameRate) }

// Limits of the configuration.
const (
	maxFrameRate = 120
	maxBitrate   = 200_000_000
	maxStreams   = 2000   // each publisher needs a thread
	maxViewers   = 60_000 // each viewer needs a port on the one local address
)

// Validate returns an error that describes the first invalid setting, or nil.
func (c *Config) Validate() error {
	if c.WHIP == "" && c.WHEP == "" {
		return errors.New("bench: no endpoint: set --whip, --whep or both")
	}
	for name, text := range map[string]string{"--whip": c.WHIP, "--whep": c.WHEP} {
		if u, err := url.Parse(c.endpoint(text, 0)); text != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "") {
			return fmt.Errorf("bench: %s: %q is not an http or https URL", name, text)
		}
	}
	if c.WHEP != "" && c.Call == 0 && len(c.Viewers) == 0 {
		return errors.New("bench: --viewers: no step is given")
	}
	for _, n := range c.Viewers {
		if n < 0 || n > maxViewers {
			return fmt.Errorf("bench: --viewers: %d is not between 0 and %d", n, maxViewers)
		}
	}
	if err := c.validateStreams(); err != nil {
		return err
	}
	for _, b := range []struct {
		invalid    bool
		flag, want string
	}{
		{c.Duration <= 0, "--duration", "positive"},
		{c.Settle < 0, "--settle", "0 or more"},
		{c.JoinTimeout <= 0, "--join-timeout", "positive"},
		{c.Bitrate < 10_000 || c.Bitrate > maxBitrate, "--bitrate", "between 10 kbit/s and 200 Mbit/s"},
		{c.FrameRate < 0 || c.FrameRate > maxFrameRate, "--fps", "between 1 and 120"},
		{c.Spacing < 0 || c.Spacing >= time.Second/time.Duration(c.frameRate()), "--spacing", "less than the frame interval"},
		{!(c.Loss >= 0 && c.Loss < 100), "--loss", "at least 0 and below 100"},
		{c.Sample < 1, "--sample", "1 or more"},
		{c.Parallel < 1, "--parallel", "1 or more"},
		{c.Ramp < 0, "--ramp", "0 or more"},
		{c.Churn < 0 || c.Churn > 10_000, "--churn", "between 0 and 10000"},
		{c.ServerPID < 0, "--server-pid", "a process ID"},
		{c.MaxLatency <= 0, "--max-latency", "positive"},
		{c.FindLimit && c.WHEP == "", "--find-limit", "used with --whep"},
		{len(c.SRTP) == 0, "--srtp", "one profile or more"},
	} {
		if b.invalid {
			return fmt.Errorf("bench: %s must be %s", b.flag, b.want)
		}
	}
	for _, name := range c.SRTP {
		if _, ok := srtpProfile(name); !ok {
			return fmt.Errorf("bench: --srtp: unknown profile %q: use cm, gcm128 or gcm256", name)
		}
	}
	if c.Bind != "" {
		if _, err := netip.ParseAddr(c.Bind); err != nil {
			return fmt.Errorf("bench: --bind: %q is not an address", c.Bind)
		}
	}
	if c.ServerPID > 0 || c.ServerCore >= 0 {
		if _, err := os.Stat("/proc/stat"); err != nil {
			return fmt.Errorf("bench: --server-pid and --server-core need /proc, which %s does not have", runtime.GOOS)
		}
		if _, err := c.observer().now(); err != nil {
			return err
		}
	}
	return nil
}

func (c *Config) observer() *observer {
	return &observer{proc: "/proc", pid: c.ServerPID, core: c.ServerCore}
}

func (c *Config) progress(format string, args ...any) {
	if c.Progress != nil {
		c.Progress(fmt.Sprintf(format, args...))
	}
}
