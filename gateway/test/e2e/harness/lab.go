//go:build e2e && linux

package harness

import (
	"net/netip"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// LossyLab is a node and its clients with an emulated link between.
type LossyLab struct {
	Srv, Cli     *gatewaytest.Namespace
	Link         *gatewaytest.Link // AB is towards the server
	ToSrv, ToCli *gatewaytest.RTPCounter
	Node         *gatewaytest.Binary
	Browser      *gatewaytest.Browser
}

// NewLossyLab links a client's namespace to a server's.
func NewLossyLab(t *testing.T) *LossyLab {
	t.Helper()
	lab := gatewaytest.NewLab(t)
	l := &LossyLab{Srv: lab.Namespace("srv"), Cli: lab.Namespace("cli"), ToSrv: &gatewaytest.RTPCounter{}, ToCli: &gatewaytest.RTPCounter{}}
	l.Link = lab.Link(l.Cli, netip.MustParsePrefix("10.9.0.2/24"), l.Srv, netip.MustParsePrefix("10.9.0.1/24"), 1, l.ToSrv.Observe, l.ToCli.Observe)
	l.Link.Set(gatewaytest.Impairment{Delay: 10 * time.Millisecond})
	l.Node = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Host: "10.9.0.1", Namespace: l.Srv, Flags: []string{"--open"}})
	l.Browser = gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{Namespace: l.Cli, Trusted: []string{l.Node.URL}})
	return l
}
