package gatewaytest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Lab is a set of network namespaces that are removed when the test ends. Their names
// begin with $SLUICE_NS, or else contain the process ID, so that concurrent test runs
// do not collide.
type Lab struct {
	t      testing.TB
	ip     string // path of the ip command
	prefix string
	taps   int
}

// labs counts the labs of this process, to give each its own names.
var labs atomic.Int64

const labPrefix = "sluice"

// NewLab returns an empty lab. It fails the test without root or the ip command.
func NewLab(t testing.TB) *Lab {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Fatal("network namespaces need root")
	}
	l := &Lab{t: t, ip: Tool(t, "ip")}
	l.prefix = os.Getenv("SLUICE_NS")
	if l.prefix == "" {
		l.prefix = fmt.Sprintf("%s%d", labPrefix, os.Getpid())
		l.sweep()
	}
	l.prefix += fmt.Sprintf("-%d-", labs.Add(1))
	return l
}

// sweep removes namespaces of test processes that were killed.
func (l *Lab) sweep() {
	out, err := exec.Command(l.ip, "netns", "list").Output()
	if err != nil {
		l.t.Fatalf("lab: list namespaces: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		name, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		digits, _, found := strings.Cut(strings.TrimPrefix(name, labPrefix), "-")
		pid, err := strconv.Atoi(digits)
		if !strings.HasPrefix(name, labPrefix) || !found || err != nil {
			continue
		}
		if errors.Is(unix.Kill(pid, 0), unix.ESRCH) {
			_ = exec.Command(l.ip, "netns", "del", name).Run() // another sweep may be faster
		}
	}
}

// run runs an ip command and fails the test on error.
func (l *Lab) run(args ...string) {
	l.t.Helper()
	if out, err := exec.Command(l.ip, args...).CombinedOutput(); err != nil {
		l.t.Fatalf("lab: ip %s: %v: %s", strings.Join(args, " "), err, out)
	}
}

// Namespace is one network namespace of a lab.
type Namespace struct {
	Name string // as used by ip netns
	ip   string
}

// Namespace creates a namespace with loopback up.
func (l *Lab) Namespace(name string) *Namespace {
	l.t.Helper()
	n := &Namespace{Name: l.prefix + name, ip: l.ip}
	l.run("netns", "add", n.Name)
	l.t.Cleanup(func() { l.run("netns", "del", n.Name) })
	l.run("-n", n.Name, "link", "set", "lo", "up")
	// Duplicate address detection would add each link-local address a second or two late. Routers
	// need theirs to find neighbours, and Chromium aborts its requests when an address appears.
	err := n.Do(func() error { return os.WriteFile("/proc/sys/net/ipv6/conf/default/accept_dad", []byte("0"), 0) })
	if err != nil && !errors.Is(err, os.ErrNotExist) { // the kernel may lack IPv6
		l.t.Fatalf("lab: %v", err)
	}
	return n
}

// Veth connects two namespaces with a veth pair, whose ends are both named device.
func (l *Lab) Veth(device string, a *Namespace, addrA netip.Prefix, b *Namespace, addrB netip.Prefix) {
	l.t.Helper()
	l.run("-n", a.Name, "link", "add", device, "type", "veth", "peer", "name", device, "netns", b.Name)
	l.up(a, device, addrA)
	l.up(b, device, addrB)
	l.waitRunning(a, device)
	l.waitRunning(b, device)
}

// waitRunning waits until a device is operational. The kernel may take a second to
// report that after both ends are up, and libnice checks only once.
func (l *Lab) waitRunning(n *Namespace, device string) {
	l.t.Helper()
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		out, err := exec.Command(l.ip, "-n", n.Name, "-oneline", "link", "show", "dev", device).CombinedOutput()
		// Devices that do not report their state (TAP) are UNKNOWN.
		if err == nil && (strings.Contains(string(out), "state UP") || strings.Contains(string(out), "state UNKNOWN")) {
			return
		}
		if time.Now().After(deadline) {
			l.t.Fatalf("lab: %s in %s does not come up: %v: %s", device, n.Name, err, out)
		}
	}
}

// up assigns an address to a device and brings it up.
func (l *Lab) up(n *Namespace, device string, addr netip.Prefix) {
	l.t.Helper()
	args := []string{"-n", n.Name, "addr", "add", addr.String(), "dev", device}
	if addr.Addr().Is6() {
		args = append(args, "nodad") // usable at once
	}
	l.run(args...)
	l.run("-n", n.Name, "link", "set", device, "up")
}

// Link is an emulated link between two namespaces.
type Link struct{ AB, BA *Direction }

// Set changes both directions.
func (l *Link) Set(i Impairment) {
	l.AB.Set(i)
	l.BA.Set(i)
}

// Link connects two namespaces with an emulated link. The optional observers ab and ba
// see the payload of each UDP packet that enters their direction.
func (l *Lab) Link(a *Namespace, addrA netip.Prefix, b *Namespace, addrB netip.Prefix, seed uint64, ab, ba func([]byte, Fate)) *Link {
	l.t.Helper()
	device := fmt.Sprintf("tap%d", l.taps)
	l.taps++
	link := l.cable(a, device, b, device, seed, ab, ba)
	l.up(a, device, addrA)
	l.up(b, device, addrB)
	l.waitRunning(a, device)
	l.waitRunning(b, device)
	return link
}

// cable creates a TAP device in each of two namespaces and an emulated link between
// them. The devices are down and have no addresses.
func (l *Lab) cable(a *Namespace, deviceA string, b *Namespace, deviceB string, seed uint64, ab, ba func([]byte, Fate)) *Link {
	l.t.Helper()
	tapA, tapB := l.tap(a, deviceA), l.tap(b, deviceB)
	link := &Link{AB: NewDirection(seed, udpOnly(ab)), BA: NewDirection(seed+1, udpOnly(ba))}
	done := make(chan struct{}, 2)
	go pump(tapA, tapB, link.AB, done) // both waited for by the cleanup
	go pump(tapB, tapA, link.BA, done)
	l.t.Cleanup(func() {
		tapA.Close()
		tapB.Close()
		<-done
		<-done
		link.AB.Close()
		link.BA.Close()
	})
	return link
}

// pump forwards frames from one device to another through d, until from is closed.
func pump(from, to *os.File, d *Direction, done chan<- struct{}) {
	defer func() { done <- struct{}{} }()
	b := make([]byte, 65536)
	for {
		n, err := from.Read(b)
		if err != nil {
			return
		}
		frame := append([]byte(nil), b[:n]...)
		d.Send(frame, func(f []byte) { _, _ = to.Write(f) }) // a link drops what it cannot deliver
	}
}

// udpOnly adapts an observer of UDP payloads to Ethernet frames.
func udpOnly(observe func([]byte, Fate)) func([]byte, Fate) {
	if observe == nil {
		return nil
	}
	return func(frame []byte, f Fate) {
		if payload := udpPayload(frame); payload != nil {
			observe(payload, f)
		}
	}
}

// tap opens a TAP device in a namespace.
func (l *Lab) tap(n *Namespace, device string) *os.File {
	l.t.Helper()
	var file *os.File
	err := n.Do(func() error {
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
		if err != nil {
			return fmt.Errorf("open /dev/net/tun: %w", err)
		}
		request, err := unix.NewIfreq(device)
		if err != nil {
			return err
		}
		request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
		if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
			return errors.Join(fmt.Errorf("create %s: %w", device, err), unix.Close(fd))
		}
		file = os.NewFile(uintptr(fd), device)
		return nil
	})
	if err != nil {
		l.t.Fatalf("lab: %v", err)
	}
	return file
}

// Do runs f in the namespace. Sockets that f opens belong to the namespace; those of
// goroutines that f starts do not.
func (n *Namespace) Do(f func() error) error {
	result := make(chan error, 1)
	go func() {
		// The thread is never unlocked, so it exits with the goroutine and no other
		// goroutine runs in the namespace.
		runtime.LockOSThread()
		result <- n.enter(f)
	}()
	return <-result
}

func (n *Namespace) enter(f func() error) error {
	file, err := os.Open("/run/netns/" + n.Name)
	if err != nil {
		return fmt.Errorf("lab: enter %s: %w", n.Name, err)
	}
	defer file.Close()
	if err := unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("lab: enter %s: %w", n.Name, err)
	}
	return f()
}

// Command is exec.CommandContext inside the namespace.
func (n *Namespace) Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, n.ip, append([]string{"netns", "exec", n.Name, name}, args...)...)
}

// Dial connects from inside the namespace. The host in addr must be an IP address.
func (n *Namespace) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	var conn net.Conn
	err := n.Do(func() error {
		// One address, no fallback: the socket is opened on this thread.
		d := net.Dialer{FallbackDelay: -1}
		var err error
		conn, err = d.DialContext(ctx, network, addr)
		return err
	})
	return conn, err
}

// Client returns an HTTP client that connects from inside the namespace.
func (n *Namespace) Client() *http.Client {
	return &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DialContext: n.Dial, DisableKeepAlives: true}}
}
