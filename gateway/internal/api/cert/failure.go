package cert

import (
	"errors"
	"net"
	"strings"

	"golang.org/x/crypto/acme"
)

// cause returns the ACME problem inside err, or err itself if there is none.
func cause(err error) error {
	var authorization *acme.AuthorizationError
	var order *acme.OrderError
	switch {
	case errors.As(err, &authorization) && len(authorization.Errors) > 0:
		return cause(authorization.Errors[0])
	case errors.As(err, &order) && order.Problem != nil:
		return order.Problem
	}
	if problem, ok := errors.AsType[*acme.Error](err); ok {
		return problem
	}
	return err
}

// remedy returns advice for the operator on how to fix a failed order.
func (k *Keeper) remedy(domain string, err error) string {
	const retryHint = "; SIGHUP tries again at once"
	err = cause(err)
	if _, limited := acme.RateLimit(err); limited {
		return "the authority limits the rate after too many orders: wait, or test against its staging directory with --acme-directory"
	}
	if _, mustWait := requestedWait(err); mustWait {
		return "the authority is busy or in maintenance: wait"
	}
	if problem, ok := errors.AsType[*acme.Error](err); ok {
		switch kind := problem.ProblemType[strings.LastIndexByte(problem.ProblemType, ':')+1:]; kind {
		case "dns":
			return "create an A or AAAA record that points " + domain + " to this node" + retryHint
		case "connection", "tls", "unauthorized", "incorrectResponse":
			where := "port 443 of " + domain + " must reach --http of this node, without TLS termination"
			if k.cfg.Plain {
				where += ", or port 80 its --http-redirect"
			}
			return where + ": check the DNS record, the firewall and any proxy" + retryHint
		case "caa":
			return "a CAA record of " + domain + " forbids this authority: change it, or choose another authority with --acme-directory" + retryHint
		case "rejectedIdentifier":
			return "the authority does not issue certificates for " + domain + ": use another name"
		case "externalAccountRequired":
			return "the authority requires external account binding, which is not supported: choose another authority with --acme-directory"
		case "invalidContact", "unsupportedContact":
			return "correct --acme-email"
		}
	}
	if _, unreachable := errors.AsType[net.Error](err); unreachable {
		return "the node must reach " + k.cfg.Directory + ", or choose another authority with --acme-directory; a private one needs --acme-ca" + retryHint
	}
	return "see the error" + retryHint
}
