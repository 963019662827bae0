package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/sluicemedia/sluice/internal/base/advice"
	"github.com/sluicemedia/sluice/internal/base/errno"
)

// checkConfig reports the configuration errors that prevent the node from starting.
func checkConfig(_ context.Context, n *Node) []Result {
	if len(n.Refused) == 0 {
		return []Result{pass("the configuration is valid")}
	}
	var all []Result
	for _, err := range n.Refused {
		names, text, _ := strings.Cut(err.Error(), ": ")
		remedy := "see sluice help settings"
		if text == "" {
			text = names
		} else {
			remedy = "change --" + strings.ReplaceAll(names, ", ", " or --") + "; see sluice help settings"
		}
		all = append(all, fault(remedy, "sluice serve does not start: %s", text).withTarget("--"+names))
	}
	return all
}

// checkAccess warns if remote clients can use the node without authentication.
func checkAccess(_ context.Context, n *Node) []Result {
	switch {
	case n.Asks:
		return []Result{pass("clients need a token")}
	case (!n.Exposed || n.MediaOnly) && !n.Proxied:
		return []Result{pass("no token is required, and only this machine can connect")}
	default:
		return []Result{warning(advice.Local.RequireKey(),
			"no authentication is configured: any client that reaches the node can publish, play and end rooms")}
	}
}

// checkPorts opens and closes each port of the node. A port in use is accepted if a
// node is already running here.
func checkPorts(ctx context.Context, n *Node) []Result {
	nodeRunning := ""
	var all []Result
	for _, p := range n.Ports {
		began := time.Now()
		target := "--" + p.Setting + " " + p.Address + " (" + strings.ToUpper(p.Network) + ")"
		err := p.open(ctx)
		if errno.Is(err, syscall.EADDRINUSE) && nodeRunning == "" {
			nodeRunning = "no"
			if isNodeRunning(ctx, n.Local) {
				nodeRunning = "yes"
			}
		}
		r := p.evaluate(err, nodeRunning == "yes")
		all = append(all, r.withTarget(target).withDuration(began))
	}
	return all
}

func (p *Port) open(ctx context.Context) error {
	var l net.ListenConfig
	if p.Network == "udp" {
		c, err := l.ListenPacket(ctx, p.Network, p.Address)
		if err != nil {
			return err
		}
		return c.Close()
	}
	c, err := l.Listen(ctx, p.Network, p.Address)
	if err != nil {
		return err
	}
	return c.Close()
}

func (p *Port) evaluate(err error, nodeRunning bool) Result {
	_, port, _ := net.SplitHostPort(p.Address) // err already reports a missing port
	switch {
	case err == nil:
		return pass("free")
	case errno.Is(err, syscall.EADDRINUSE) && nodeRunning:
		return pass("in use, and a node is running here")
	case errno.Is(err, syscall.EADDRINUSE):
		if p.Spare {
			return warning("set --"+p.Setting+" to another port or to off", "another process uses the port; the node runs without it")
		}
		return fault(fmt.Sprintf("find the process with %s and stop it, or set --%s to another port", advice.Local.FindListener(p.Network, port), p.Setting),
			"another process uses the port")
	case errno.Is(err, syscall.EACCES):
		cause, remedy := advice.Local.ForbiddenPort(p.Network)
		return fault(remedy, "%s", cause)
	case errno.Is(err, syscall.EADDRNOTAVAIL):
		return fault(fmt.Sprintf("use --%s 0.0.0.0:%s, and set --advertise to the address that clients can reach", p.Setting, port),
			"this machine has no such address")
	default:
		return fault(fmt.Sprintf("set --%s to an address of this machine; %s lists them", p.Setting, advice.Local.ListAddresses()), "%s", shortError(err))
	}
}

// isNodeRunning reports whether a node responds at the base URL.
func isNodeRunning(ctx context.Context, base string) bool {
	if base == "" {
		return false
	}
	client := newClient(nil) // checkCertificate covers the certificate
	defer client.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	r, err := fetch(ctx, client, http.MethodGet, base+"/healthz", nil, nil)
	if plain, ok := strings.CutPrefix(base, "https://"); ok && err != nil {
		// A node that is still waiting for its certificate responds only over plain
		// HTTP.
		r, err = fetch(ctx, client, http.MethodOptions, "http://"+plain+"/whip/doctor", nil, nil)
		return err == nil && r.status == http.StatusUpgradeRequired
	}
	return err == nil && r.status == http.StatusOK
}

// describeTimeout describes a missing response, with the cause unless it is a timeout.
func describeTimeout(err error) string {
	if errors.Is(err, errNoResponse) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return "no response"
	}
	return "no response: " + shortError(err)
}

// shortError returns the text of err without the addresses that net.OpError adds.
func shortError(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Err != nil {
		return op.Err.Error()
	}
	return err.Error()
}
