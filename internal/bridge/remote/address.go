package remote

import (
	"errors"
	"net/netip"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/internal/bridge/dial"
	"github.com/sluicemedia/sluice/internal/node/problem"
)

// addressProblem explains why the node may not reach a host. It gives the line for the operator only
// for an address that the caller has entered, because a name's address is not the caller's to learn.
func addressProblem(scheme, address string, err error) error {
	target, parseErr := netip.ParseAddrPort(strings.Replace(address, "localhost:", "127.0.0.1:", 1))
	if parseErr != nil || !errors.Is(err, dial.ErrNotListed) {
		return problem.New("address-not-allowed")
	}
	ip := target.Addr().Unmap()
	entry := ip.String()
	if ip.Is6() { // YAML would take brackets for a list
		entry += "/128"
	}
	if !strings.HasPrefix(scheme, "http") { // WebRTC needs further ports
		entry += ":" + strconv.Itoa(int(target.Port()))
	}
	return problem.Newf("address-not-allowed", "Add the line `dial-allow: %s` to sluice.yaml. The file can have only one such line, so separate its addresses with commas. "+
		"It applies when you save; if it does not, the node's log names the mistake.", entry)
}
