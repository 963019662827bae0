package doctor

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/pion/stun/v4"
)

const (
	// Unanswered requests are retransmitted at this interval, as an ICE agent does.
	retransmitInterval = 250 * time.Millisecond
	maxRounds          = 100
	// defaultTimeout is how long a path may take to respond. Clients wait longer, but
	// users notice.
	defaultTimeout = 3 * time.Second
	// paddingType is an unassigned, comprehension-optional attribute (RFC 8489 section
	// 14).
	paddingType = 0xC0DE
)

var errNoResponse = errors.New("no response")

// bindingRequest returns a STUN binding request without credentials.
func bindingRequest() (*stun.Message, error) {
	return stun.Build(stun.TransactionID, stun.BindingRequest, stun.Fingerprint)
}

// connectivityCheck returns a non-nominating check of the controlling agent (RFC 8445
// section 7.2.4) with the given bytes of padding.
func connectivityCheck(user, pwd string, padding int) (*stun.Message, error) {
	set := []stun.Setter{
		stun.TransactionID, stun.BindingRequest, stun.NewUsername(user),
		stun.RawAttribute{Type: stun.AttrPriority, Value: binary.BigEndian.AppendUint32(nil, 1853824767)},
		stun.RawAttribute{Type: stun.AttrICEControlling, Value: make([]byte, 8)},
	}
	if padding > 0 {
		set = append(set, stun.RawAttribute{Type: paddingType, Value: make([]byte, padding)})
	}
	return stun.Build(append(set, stun.NewShortTermIntegrity(pwd), stun.Fingerprint)...)
}

// paddedCheck returns a connectivity check with a total length of size bytes.
func paddedCheck(user, pwd string, size int) (*stun.Message, error) {
	plain, err := connectivityCheck(user, pwd, 4)
	if err != nil {
		return nil, err
	}
	return connectivityCheck(user, pwd, max(4, size-len(plain.Raw)+4))
}

// parseResponse decodes b and reports whether it is a response to m. An error response
// counts, because it also proves that m arrived.
func parseResponse(b []byte, m *stun.Message) (*stun.Message, bool) {
	a := &stun.Message{Raw: slices.Clone(b)}
	if a.Decode() != nil || a.TransactionID != m.TransactionID {
		return nil, false
	}
	return a, a.Type.Class == stun.ClassSuccessResponse || a.Type.Class == stun.ClassErrorResponse
}

// exchange retransmits the requests until each has a response or ctx is done, and
// returns the responses by request index. After the first response, the other requests
// get two more rounds. It returns an error if there is no response at all.
func exchange(ctx context.Context, c net.PacketConn, to net.Addr, requests ...*stun.Message) (map[int]*stun.Message, error) {
	responses := map[int]*stun.Message{}
	var failed error
	buf := make([]byte, 2048)
	for rounds := maxRounds; rounds > 0 && len(responses) < len(requests) && ctx.Err() == nil; rounds-- {
		for i, q := range requests {
			if responses[i] != nil {
				continue
			}
			_, err := c.WriteTo(q.Raw, to)
			if errors.As(err, new(*stun.TurnError)) {
				return nil, err // the relay refused, and a retry would not help
			}
			if err != nil {
				failed = err // too large for the interface, or no route; other requests may still succeed
			}
		}
		if err := c.SetReadDeadline(time.Now().Add(retransmitInterval)); err != nil {
			return nil, err
		}
		for len(responses) < len(requests) {
			n, _, err := c.ReadFrom(buf)
			if err != nil {
				if timeout, ok := errors.AsType[net.Error](err); !ok || !timeout.Timeout() {
					return nil, err
				}
				break
			}
			for i, q := range requests {
				if a, ok := parseResponse(buf[:n], q); ok {
					responses[i] = a
				}
			}
		}
		if len(responses) > 0 {
			rounds = min(rounds, 3)
		}
	}
	switch {
	case len(responses) > 0:
		return responses, nil
	case failed != nil:
		return nil, failed
	default:
		return nil, errNoResponse
	}
}

// exchangeUDP sends one request from a new socket and returns the response.
func exchangeUDP(ctx context.Context, to netip.AddrPort, m *stun.Message) (*stun.Message, error) {
	c, err := net.ListenUDP("udp", nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }() // nothing is left to be sent
	responses, err := exchange(ctx, c, net.UDPAddrFromAddrPort(to), m)
	return responses[0], err
}

// exchangeTCP sends one request over ICE-TCP (RFC 6544, with RFC 4571 framing) and
// returns the response.
func exchangeTCP(ctx context.Context, to netip.AddrPort, m *stun.Message) (*stun.Message, error) {
	var d net.Dialer
	c, err := d.DialContext(ctx, "tcp", to.String())
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }() // nothing is left to be sent
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	if _, err := c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(m.Raw))), m.Raw...)); err != nil {
		return nil, err
	}
	for {
		var head [2]byte
		if _, err := io.ReadFull(c, head[:]); err != nil {
			return nil, fmt.Errorf("connected, but %w", errNoResponse)
		}
		b := make([]byte, binary.BigEndian.Uint16(head[:]))
		if _, err := io.ReadFull(c, b); err != nil {
			return nil, fmt.Errorf("connected, but %w", errNoResponse)
		}
		if a, ok := parseResponse(b, m); ok {
			return a, nil
		}
	}
}

func mappedAddr(m *stun.Message) (netip.AddrPort, error) {
	var x stun.XORMappedAddress
	if err := x.GetFrom(m); err != nil {
		return netip.AddrPort{}, fmt.Errorf("the response has no mapped address: %w", err)
	}
	ip, _ := netip.AddrFromSlice(x.IP)
	return netip.AddrPortFrom(ip.Unmap(), uint16(x.Port)), nil
}
