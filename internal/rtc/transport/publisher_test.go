package transport

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"runtime"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// The Mux keeps a closed Route for as long as one of its checks is unanswered.
func TestRouteDoesNotRetainPublisher(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	cert, fingerprint, err := NewCertificate()
	if err != nil {
		t.Fatal(err)
	}
	m, err := mux.Listen(nil, netip.MustParseAddrPort("127.0.0.1:0"), log)
	if err != nil {
		t.Fatal(err)
	}
	g, err := NewPublisherGroup(Config{Mux: m, Candidates: noCandidates, Certificate: cert, Fingerprint: fingerprint, Log: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(m.Abandon(), g.Close()); err != nil {
			t.Error(err)
		}
	})
	o, err := negotiate.ParseOffer(fmt.Appendf(nil, strings.Replace(playOffer, "recvonly", "sendonly", 1), 0))
	if err != nil {
		t.Fatal(err)
	}
	p, _, err := g.Open(o, PublisherParams{Session: nopSession{}})
	if err != nil {
		t.Fatal(err)
	}
	route, publisher := p.route, weak.Make(p)
	p.Close()

	for deadline := time.Now().Add(10 * time.Second); publisher.Value() != nil; runtime.GC() {
		if time.Now().After(deadline) {
			t.Fatal("the closed publisher is still reachable")
		}
		time.Sleep(10 * time.Millisecond)
	}
	runtime.KeepAlive(route)
}
