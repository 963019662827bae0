//go:build e2e

package cluster

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sluicemedia/sluice/cluster/link"
)

// A node that cannot join logs the addresses that it tried, with advice.
func TestJoinFailureAdvice(t *testing.T) {
	secure, err := link.Listen("127.0.0.1:0", withAuthority(t, "n1"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { secure.Close() })
	secure.Listener(link.Raft)
	web, secureWeb := httptest.NewServer(http.NotFoundHandler()), httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(web.Close)
	t.Cleanup(secureWeb.Close)
	at := func(s *httptest.Server) string { return s.Listener.Addr().String() }
	unused := newTestNode(t, 1).address
	for name, tc := range map[string]struct {
		id   *link.Identity
		join string
		want string
	}{
		"no listener":                {link.Plain("new"), unused, "no node answers at " + unused + ": connection refused"},
		"another authority":          {withAuthority(t, "new"), secure.Address(), secure.Address() + " has a different --cluster-ca"},
		"no authority":               {link.Plain("new"), secure.Address(), secure.Address() + ": the peer requires TLS: give this node the --cluster-ca"},
		"the HTTP port":              {withAuthority(t, "new"), at(web), at(web) + " is not a cluster port"},
		"the HTTPS port":             {withAuthority(t, "new"), at(secureWeb), at(secureWeb) + " is not a cluster port"},
		"the HTTP port, plain text":  {link.Plain("new"), at(web), at(web) + " accepts connections but does not respond"},
		"the HTTPS port, plain text": {link.Plain("new"), at(secureWeb), at(secureWeb) + " closed the connection"},
		"a name without an address":  {link.Plain("new"), "sluice..invalid:7443", "sluice..invalid has no address"}, // malformed, so no DNS query is sent
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			awaitWarning(t, tc.id, 0, []string{tc.join}, tc.want)
		})
	}
}
