package gatewaytest

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/test/sim"
)

var serverLink = regexp.MustCompile(`^<(turns?:[^>]+)>; rel="ice-server"; username="([^"]+)"; credential="([^"]+)"`)

// Relayed returns a configuration that sends media only through TURN. It uses the
// servers announced by the endpoint whose URIs contain the given text, such as
// "transport=tcp".
func Relayed(t testing.TB, endpoint, contains string) webrtc.Configuration {
	t.Helper()
	return RelayedBy(t, sim.Client(t), endpoint, contains).ICE
}

// RelayedBy is like Relayed, but uses the given HTTP client and returns a Way.
func RelayedBy(t testing.TB, client *http.Client, endpoint, contains string) Way {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodOptions, endpoint, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	if err := resp.Body.Close(); err != nil {
		t.Fatal(err)
	}
	config := webrtc.Configuration{ICETransportPolicy: webrtc.ICETransportPolicyRelay}
	for _, link := range resp.Header.Values("Link") {
		if m := serverLink.FindStringSubmatch(link); m != nil && strings.Contains(m[1], contains) {
			config.ICEServers = append(config.ICEServers, webrtc.ICEServer{URLs: []string{m[1]}, Username: m[2], Credential: m[3]})
		}
	}
	if len(config.ICEServers) == 0 {
		t.Fatalf("%s announces no TURN server with %q: %q", endpoint, contains, resp.Header.Values("Link"))
	}
	return Way{HTTP: client, ICE: config, Tune: acceptRelayAtOnce}
}

// PublishRelayed is like Publish, with the configuration of Relayed.
func PublishRelayed(t testing.TB, base, room, contains string, interval int, list ...Codec) *Publisher {
	t.Helper()
	return PublishBy(t, base, room, interval, Way{ICE: Relayed(t, base+"/whip/"+room, contains), Tune: acceptRelayAtOnce}, list...)
}

// ViewRelayed is like View, with the configuration of Relayed.
func ViewRelayed(t testing.TB, base, room, contains string, list ...Codec) *Viewer {
	t.Helper()
	return ViewBy(t, base, room, Way{ICE: Relayed(t, base+"/whep/"+room, contains), Tune: acceptRelayAtOnce}, list...)
}

// acceptRelayAtOnce makes ICE select a relay candidate without waiting for a better
// one.
func acceptRelayAtOnce(s *webrtc.SettingEngine) { s.SetRelayAcceptanceMinWait(0) }
