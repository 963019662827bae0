//go:build e2e && linux && !race

package greedy_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// listener is a socket on which the node receives from any client.
type listener struct {
	setting string // that names its port, or else "unnamed-N"
	network string // "tcp" or "udp"
	port    int
	inode   int // rises with the time of creation
}

func (l listener) address() string { return "127.0.0.1:" + strconv.Itoa(l.port) }

// listeners returns the node's listeners. It asks the kernel, so the node cannot leave one out.
func (n *node) listeners(t *testing.T) (list []listener) {
	t.Helper()
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", n.pid))
	if err != nil {
		t.Fatal(err)
	}
	owned := map[string]bool{}
	for _, file := range files {
		target, _ := os.Readlink(file) // it may have been closed since
		owned[target] = true
	}
	// The states are LISTEN, and that of a UDP socket without a peer (proc_net(5)).
	for network, state := range map[string]string{"tcp": "0A", "udp": "07"} {
		for _, table := range []string{network, network + "6"} {
			text, _ := os.ReadFile("/proc/net/" + table) // a system without IPv6 lacks the second
			for line := range strings.Lines(string(text)) {
				fields := strings.Fields(line)
				if fields[3] != state || !owned["socket:["+fields[9]+"]"] {
					continue
				}
				l := listener{network: network}
				_, port, _ := strings.Cut(fields[1], ":")
				if _, err := fmt.Sscanf(port+" "+fields[9], "%x %d", &l.port, &l.inode); err != nil {
					t.Fatalf("/proc/net/%s: %v in %q", table, err, line)
				}
				list = append(list, l)
			}
		}
	}
	if len(list) == 0 {
		t.Fatal("/proc shows no listener of the node")
	}
	return n.nameListeners(list)
}

func (n *node) nameListeners(list []listener) []listener {
	slices.SortFunc(list, func(a, b listener) int { return cmp.Compare(a.inode, b.inode) })
	unnamed := 0
	for i := range list {
		for setting, address := range n.addresses {
			if address == list[i].address() {
				list[i].setting = setting
			}
		}
		if list[i].setting == "" {
			unnamed++
			list[i].setting = "unnamed-" + strconv.Itoa(unnamed)
		}
	}
	return list
}

// listenerOf returns the listener of a way.
func (n *node) listenerOf(t *testing.T, w way) listener {
	t.Helper()
	list := n.listeners(t)
	i := slices.IndexFunc(list, func(l listener) bool { return l.setting == w.setting && l.network == w.network })
	if i < 0 {
		t.Fatalf("got the listeners %v, want %s over %s", list, w.setting, w.network)
	}
	return list[i]
}
