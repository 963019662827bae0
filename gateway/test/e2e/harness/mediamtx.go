//go:build e2e && linux

package harness

import (
	"fmt"
	"net"
	"os/exec"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// WebRTCOnly are the settings of a MediaMTX that serves any path, by no other protocol than WebRTC.
const WebRTCOnly = "rtmp: false\nhls: false\npaths:\n  all_others:\n"

// MediaMTX is the server that the benchmarks compare with, on loopback.
type MediaMTX struct {
	*gatewaytest.Process
	PID int

	address string // of HTTP and of media
	dir     string
	command []string
}

// StartMediaMTX runs MediaMTX without RTSP and SRT, and with some further lines of YAML. A launcher,
// such as taskset with its arguments, may precede the command.
func StartMediaMTX(t *testing.T, settings string, launcher ...string) *MediaMTX {
	t.Helper()
	m := &MediaMTX{address: testenv.FreeAddress(t), dir: t.TempDir()}
	config := fmt.Sprintf("logLevel: warn\nrtsp: false\nsrt: false\nwebrtcAddress: %s\nwebrtcLocalUDPAddress: %[1]s\n"+
		"webrtcIPsFromInterfaces: false\nwebrtcAdditionalHosts: [127.0.0.1]\n%s", m.address, settings)
	m.command = slices.Concat(launcher, []string{gatewaytest.Tool(t, "mediamtx"), WriteFileIn(t, m.dir, "mediamtx.yml", []byte(config))})
	m.Start(t)
	return m
}

// Start runs the server, again on the same ports if it was stopped.
func (m *MediaMTX) Start(t *testing.T) {
	t.Helper()
	cmd := exec.Command(m.command[0], m.command[1:]...)
	cmd.Dir = m.dir
	m.Process = gatewaytest.StartProcess(t, "mediamtx", cmd, nil)
	m.PID = cmd.Process.Pid
	gatewaytest.Eventually(t, "MediaMTX listens", func() bool {
		conn, err := net.Dial("tcp", m.address)
		return err == nil && conn.Close() == nil
	})
}

// WHIP returns the URL at which a path is published.
func (m *MediaMTX) WHIP(path string) string { return "http://" + m.address + "/" + path + "/whip" }

// WHEP returns the URL at which a path is played.
func (m *MediaMTX) WHEP(path string) string { return "http://" + m.address + "/" + path + "/whep" }
