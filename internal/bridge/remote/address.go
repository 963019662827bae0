package remote

import (
	"errors"
	"net/netip"

	"github.com/sluicemedia/sluice/internal/bridge/dial"
	"github.com/sluicemedia/sluice/internal/node/problem"
)

// addressProblem explains why the node may not reach a host. It gives the line for the operator only
// for an address that the caller has entered, because a name's address is not the caller's to learn.
func addressProblem(host string, err error) error {
	if host == "localhost" {
		host = "127.0.0.1"
	}
	ip, parseErr := netip.ParseAddr(host)
	if parseErr != nil || !errors.Is(err, dial.ErrNotListed) {
		return problem.New("address-not-allowed")
	}
	return problem.Newf("address-not-allowed", "Add the line `dial-allow: %s` to sluice.yaml, or the address to its existing line, after a comma. It applies when the file is saved.", ip.Unmap())
}
