// Package advice has the commands that messages recommend, for each operating system. Those for
// Windows are for PowerShell.
package advice

import (
	"fmt"
	"runtime"
	"strings"
)

// System is a value of GOOS. Systems other than macOS and Windows get the commands of Linux.
type System string

// Local is the system on which this program runs.
const Local = System(runtime.GOOS)

// choose returns the text for s.
func (s System) choose(linux, macOS, windows string) string {
	switch s {
	case "darwin":
		return macOS
	case "windows":
		return windows
	default:
		return linux
	}
}

// ListAddresses returns a command that lists the machine's IP addresses.
func (s System) ListAddresses() string { return s.choose("ip address", "ifconfig", "ipconfig") }

// ListInterfaces returns a command that lists the network interfaces with their MTUs.
func (s System) ListInterfaces() string { return s.choose("ip link", "ifconfig", "Get-NetIPInterface") }

// SetMTU returns a command that sets the MTU of an interface.
func (s System) SetMTU(name string, mtu int) string {
	return fmt.Sprintf(s.choose("ip link set dev %s mtu %d", "ifconfig %s mtu %d", "Set-NetIPInterface -InterfaceAlias '%s' -NlMtuBytes %d"), name, mtu)
}

// FindListener returns a command that shows the process that listens on a port of "tcp" or "udp".
func (s System) FindListener(network, port string) string {
	if network == "udp" {
		return fmt.Sprintf(s.choose("ss -lnup 'sport = :%s'", "lsof -nP -iUDP:%s", "netstat -ano -p UDP | findstr :%s"), port)
	}
	return fmt.Sprintf(s.choose("ss -lntp 'sport = :%s'", "lsof -nP -iTCP:%s -sTCP:LISTEN", "netstat -ano -p TCP | findstr :%s"), port)
}

// OpenPort says how to let a port of "tcp" or "udp" through the firewall.
func (s System) OpenPort(network, port string) string {
	return s.choose(
		"ufw allow "+port+"/"+network,
		"allow the program in System Settings, under Network and Firewall",
		"New-NetFirewallRule -DisplayName Sluice -Protocol "+strings.ToUpper(network)+" -LocalPort "+port,
	)
}

// ForbiddenPort says why a process may not listen on a port of "tcp" or "udp", and what to do.
func (s System) ForbiddenPort(network string) (cause, remedy string) {
	const privileged = "binding a port below 1024 requires privileges"
	return s.choose(privileged, privileged, "Windows has reserved the port, or another process has it exclusively"), s.choose(
		"setcap cap_net_bind_service=+ep /usr/local/bin/sluice; with systemd AmbientCapabilities=CAP_NET_BIND_SERVICE",
		"listen on all addresses, or on a port from 1024",
		"use another port; netsh interface ipv4 show excludedportrange protocol="+network+" lists the reserved ones",
	)
}

// CheckClock returns a command that shows the time and its synchronization.
func (s System) CheckClock() string {
	return s.choose("timedatectl", "systemsetup -getusingnetworktime", "w32tm /query /status")
}

// SyncClock returns a command that synchronizes the clock.
func (s System) SyncClock() string {
	return s.choose("timedatectl set-ntp true", "systemsetup -setusingnetworktime on", "w32tm /resync")
}

// ShowFreeSpace returns a command that shows the free space of a directory.
func (s System) ShowFreeSpace(dir string) string {
	return s.choose("df -h "+dir, "df -h "+dir, "Get-Volume")
}

// FindLargeFiles says how to find what fills a directory.
func (s System) FindLargeFiles(dir string) string {
	command := "du -xh " + dir + " | sort -h | tail"
	return s.choose(command, command, "see Settings, under System and Storage")
}

// ShowDiskLoad returns a command that shows how busy the disks are.
func (s System) ShowDiskLoad() string { return s.choose("iostat -x 1", "iostat -w 1", "resmon") }

// AllowWriting returns a command that lets the node's user write to a directory.
func (s System) AllowWriting(dir string) string {
	return fmt.Sprintf(s.choose("chown -R sluice %s", "chown -R USER %s", "icacls '%s' /grant 'USER:(OI)(CI)M'"), dir)
}

// RequireKey says how to start a node that requires a new static key.
func (s System) RequireKey() string {
	const command = `echo "$(openssl rand -hex 16) * publish,subscribe" > keys.txt && sluice --auth-token-file keys.txt`
	return s.choose(command, command, "run sluice init, which writes a configuration with a key")
}

// SetClientVariables returns a command that sets SLUICE_TOKEN from a file, and SLUICE_API_URL unless url is empty.
func (s System) SetClientVariables(tokenFile, url string) string {
	const unix, address = "export SLUICE_TOKEN=$(cat %s)", " SLUICE_API_URL='%s'"
	command := fmt.Sprintf(s.choose(unix, unix, "$env:SLUICE_TOKEN = Get-Content %s"), tokenFile)
	if url != "" {
		command += fmt.Sprintf(s.choose(address, address, "; $env:SLUICE_API_URL = '%s'"), url)
	}
	return command
}
