//go:build e2e && linux && !race

package greedy_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/remote"
)

// driver opens the caller's connections, and takes them to a stage.
type driver func(*caller)

// way is a way into the node: a protocol on a listener, or a kind of source.
type way struct {
	name             string
	setting, network string // of the listener
	scheme           string // of the source's URL
	tls              bool   // the node needs a certificate
	carriesMedia     bool

	credentials        []credential
	anonymousHandshake bool // the handshake ends before the credentials
	drivers            map[stage]driver
}

// ways returns the ways that have drivers. TestEveryWayIn compares them with the product's.
func ways() []way {
	return []way{
		httpWay("HTTP", false), httpWay("HTTPS", true),
		listenerWay("HTTP redirect", "http-redirect", "tcp", true, unfinishedHTTP),
		listenerWay("ICE-TCP", "media", "tcp", false, unfinishedICE),
		listenerWay("ICE", "media", "udp", false, unknownCheck),
		listenerWay("cluster", "cluster", "tcp", false, anyUnfinished),
		turnWay("TURN over UDP", "turn", "udp"), turnWay("TURN over TCP", "turn", "tcp"), turnWay("TURN over TLS", "turn-tls", "tcp"),
		whipWay(), rtmpWay("RTMP", false), rtmpWay("RTMPS", true), srtWay(),
		whepWay("WHEP", "udp"), whepWay("WHEP over TCP", "tcp"), rtspWay(),
		sourceWay("rtsp", serveRTSP), sourceWay("rtsps", serveRTSP), sourceWay("http", serveWHEP), sourceWay("https", serveWHEP),
	}
}

// listenerSettings returns the names of the settings that hold a listen address.
func listenerSettings() (names []string) {
	for field := range reflect.TypeFor[gateway.Config]().Fields() {
		if strings.HasSuffix(field.Tag.Get("placeholder"), ":PORT") {
			names = append(names, field.Tag.Get("name"))
		}
	}
	return names
}

// TestEveryWayIn requires a driver for each kind of source. A socket on which the node listens,
// and which has no driver, gets many connections with unfinished input.
func TestEveryWayIn(t *testing.T) {
	for _, scheme := range remote.Source.Schemes() {
		if !slices.ContainsFunc(ways(), func(w way) bool { return w.scheme == scheme }) {
			t.Errorf("sources with the scheme %s have no driver: add one to ways", scheme)
		}
	}
	for _, l := range startNode(t, nodeOptions{tls: true, cluster: true}).listeners(t) {
		hasDriver := slices.ContainsFunc(ways(), func(w way) bool { return w.setting == l.setting && w.network == l.network })
		// The admin listener has no authentication, and is documented as private.
		if hasDriver || l.setting == "admin" {
			continue
		}
		w := listenerWay(fmt.Sprintf("%s (%s)", l.setting, l.network), l.setting, l.network, true, anyUnfinished)
		t.Run(w.name, func(t *testing.T) {
			run(t, scenario{credential: anonymous, way: w, stage: handshake, size: fewLarge, output: noOutput})
		})
	}
}
