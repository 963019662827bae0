package iceserver

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/node/ports"
	"github.com/sluicemedia/sluice/turnsrv"
)

// The name is empty if the node's URL cannot be parsed, as with an IPv6 zone.
func TestTLSListenerIsAdvertisedOnlyWithName(t *testing.T) {
	for _, name := range []string{"turn.example", ""} {
		log := slog.New(slog.DiscardHandler)
		shared := ports.New(ports.Config{TLS: &tls.Config{MinVersion: tls.VersionTLS12}, Log: log})
		turn := TURN{cfg: Config{TLSAddress: "127.0.0.1:0", TLSName: func() string { return name }, Ports: shared, Log: log}}
		var server turnsrv.Config
		if err := turn.listenAll(turn.cfg, &server); err != nil {
			t.Fatal(err)
		}
		listener := server.Listeners[0]
		var want []string
		if name != "" {
			want = []string{fmt.Sprintf("turns:%s:%d?transport=tcp", name, addrPortOf(listener).Port())}
		}
		if got := turn.announce().uris; !slices.Equal(got, want) {
			t.Errorf("name %q: got URIs %q, want %q", name, got, want)
		}
		if err := listener.Close(); err != nil {
			t.Error(err)
		}
	}
}
