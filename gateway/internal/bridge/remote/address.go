package remote

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// addressProblem explains why the node may not reach a host. Only the operator learns what else is
// allowed, and why the configuration was not reloaded.
func (s *Service) addressProblem(caller access.Principal, scheme, address string, err error) error {
	const name = "address-not-allowed"
	entry, isOperator := allowEntry(scheme, address), caller.AllowsEverywhere(auth.Admin)
	allowed, reloadErr := s.cfg.DialAllow()
	var failure string
	if isOperator && reloadErr != nil {
		failure = fmt.Sprintf("The node %s could not reload its configuration, and keeps the previous one: %.500s. ", s.cfg.Node.ID, reloadErr)
	}
	switch {
	case !errors.Is(err, dial.ErrNotListed), entry == "" && failure == "":
		return problem.New(name)
	case entry == "":
		return problem.Newf(name, "%sCorrect that, and list the host's IP address in dial-allow.", failure)
	case !isOperator:
		return problem.Newf(name, "Ask the operator to add `%s` to dial-allow in sluice.yaml.", entry)
	case len(allowed) == 0:
		return problem.Newf(name, "%sPut the line `dial-allow: %s` in sluice.yaml, as its only dial-allow line. It applies when you save.", failure, entry)
	}
	list := strings.Join(allowed, ",") + "," + entry
	if strings.Contains(list, "[") { // YAML would take brackets for a list
		list = "'" + list + "'"
	}
	return problem.Newf(name, "%sIn sluice.yaml, replace all dial-allow lines with the single line `dial-allow: %s`, which keeps the addresses that are allowed now. "+
		"It applies when you save, unless --dial-allow or SLUICE_DIAL_ALLOW overrides the file.", failure, list)
}

// allowEntry returns the entry of --dial-allow for HOST:PORT. It returns "" for a host name, because
// a name's address is not the caller's to learn.
func allowEntry(scheme, address string) string {
	target, err := netip.ParseAddrPort(strings.Replace(address, "localhost:", "127.0.0.1:", 1))
	if err != nil {
		return ""
	}
	ip := target.Addr().Unmap()
	entry := ip.String()
	if ip.Is6() { // this form needs no brackets
		entry += "/128"
	}
	if !strings.HasPrefix(scheme, "http") { // WebRTC needs further ports
		entry += ":" + strconv.Itoa(int(target.Port()))
	}
	return entry
}
