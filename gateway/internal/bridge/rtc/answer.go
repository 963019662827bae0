package rtc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/pion/sdp/v3"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

const (
	maxAnswer     = 64 << 10 // bytes
	maxCandidates = 32       // further ones are ignored
)

var (
	errAnswer      = fmt.Errorf("%w: the server's SDP is unusable", bridge.ErrMalformed)
	errNoCandidate = errors.New("the server has no UDP candidate")
)

// filterAnswer is filterOffer for an SDP answer, which may only have audio and video.
func filterAnswer(ctx context.Context, d bridge.Dialer, text []byte) ([]byte, error) {
	answer, err := parseDescription(text)
	if err != nil {
		return nil, err
	}
	if len(answer.MediaDescriptions) > 2 {
		return nil, errAnswer
	}
	for _, media := range answer.MediaDescriptions {
		if kind := media.MediaName.Media; kind != "audio" && kind != "video" {
			return nil, errAnswer
		}
	}
	return filterCandidates(ctx, d, answer)
}

// filterOffer returns a counter-offer with only the UDP candidates that d allows, and with
// addresses in place of their names. It returns an error if none is left. The client itself
// rejects the sections that it has not asked for.
func filterOffer(ctx context.Context, d bridge.Dialer, text []byte) ([]byte, error) {
	offer, err := parseDescription(text)
	if err != nil {
		return nil, err
	}
	return filterCandidates(ctx, d, offer)
}

func parseDescription(text []byte) (*sdp.SessionDescription, error) {
	if len(text) > maxAnswer {
		return nil, fmt.Errorf("%w: it exceeds %d bytes", errAnswer, maxAnswer)
	}
	var description sdp.SessionDescription
	if description.Unmarshal(text) != nil || len(description.MediaDescriptions) == 0 {
		return nil, errAnswer
	}
	return &description, nil
}

func filterCandidates(ctx context.Context, d bridge.Dialer, description *sdp.SessionDescription) ([]byte, error) {
	f := candidateFilter{dialer: d, resolved: map[string]netip.AddrPort{}, err: errNoCandidate}
	for _, media := range description.MediaDescriptions {
		var kept []sdp.Attribute
		for _, a := range media.Attributes {
			switch a.Key {
			case "rid", "simulcast": // not offered, and pion cannot read the RTCP of a layer that never arrives
				continue
			case "candidate":
				a.Value = f.rewrite(ctx, a.Value)
				if a.Value == "" {
					continue
				}
			}
			kept = append(kept, a)
		}
		media.Attributes = kept
	}
	if f.err != nil {
		return nil, f.err
	}
	return description.Marshal()
}

type candidateFilter struct {
	dialer   bridge.Dialer
	resolved map[string]netip.AddrPort // by HOST:PORT; invalid if refused
	err      error                     // why no candidate has been kept; nil once one has
}

// rewrite returns the value of a candidate attribute (RFC 8839 section 5.1), or "" to drop it.
// It calls each a host candidate, because pion waits before it nominates the other types.
func (f *candidateFilter) rewrite(ctx context.Context, value string) string {
	var foundation, transport, host, port string
	var component, priority uint32
	_, err := fmt.Sscan(strings.ToLower(value), &foundation, &component, &transport, &priority, &host, &port)
	if err != nil || component != 1 || transport != "udp" || strings.HasSuffix(strings.TrimSuffix(host, "."), ".local") {
		return ""
	}
	address := net.JoinHostPort(host, port)
	at, known := f.resolved[address]
	if !known && len(f.resolved) < maxCandidates {
		if at, err = f.dialer.Resolve(ctx, address); err != nil && f.err != nil {
			f.err = fmt.Errorf("ICE candidate: %w", err)
		}
		f.resolved[address] = at
	}
	if !at.IsValid() {
		return ""
	}
	f.err = nil
	return fmt.Sprintf("%s 1 udp %d %s %d typ host", foundation, priority, at.Addr(), at.Port())
}
