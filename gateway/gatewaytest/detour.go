package gatewaytest

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
)

// Way returns client settings that send media through the relay.
func (r *UDPRelay) Way() Way { return Way{HTTP: &http.Client{Transport: detour{r}}} }

// detour is an http.RoundTripper that replaces the candidates of SDP answers with the
// relay's address.
type detour struct{ relay *UDPRelay }

var candidates = regexp.MustCompile(`(?m)^a=candidate:.*\r$`)

func (d detour) RoundTrip(r *http.Request) (*http.Response, error) {
	transport := &http.Transport{DialContext: d.relay.env.Dialer(&net.Dialer{}), DisableKeepAlives: true}
	resp, err := transport.RoundTrip(r)
	if err != nil || resp.Header.Get("Content-Type") != "application/sdp" {
		return resp, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, err
	}
	candidate := d.relay.candidate() + "\r"
	resp.Body, resp.ContentLength = io.NopCloser(strings.NewReader(candidates.ReplaceAllString(string(answer), candidate))), -1
	return resp, nil
}

func (r *UDPRelay) candidate() string {
	return fmt.Sprintf("a=candidate:1 1 udp 2130706431 %s %d typ host", r.Addr.Addr(), r.Addr.Port())
}

// Downlink applies i to the direction towards the viewer. The other direction gets only
// its delay and outages.
func (r *UDPRelay) Downlink(i Impairment) {
	r.Down.Set(i)
	r.Up.Set(Impairment{Delay: i.Delay, Down: i.Down})
}
