package dial

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Allow lists the addresses that a node may reach although they are not public. The zero
// value is empty.
type Allow []rule

type rule struct {
	prefix netip.Prefix
	port   uint16 // 0 for any
}

// ParseAllow parses entries of the form CIDR[:PORT] or IP[:PORT]. An IPv6 address that a port
// follows directly is in brackets.
func ParseAllow(entries []string) (Allow, error) {
	var allow Allow
	for _, entry := range entries {
		r, err := parseRule(strings.TrimSpace(entry))
		if err != nil {
			return nil, fmt.Errorf("%q: %w", entry, err)
		}
		allow = append(allow, r)
	}
	return allow, nil
}

func parseRule(text string) (r rule, err error) {
	colon := strings.LastIndexByte(text, ':')
	if colon >= 0 && (strings.Count(text, ":") == 1 || strings.ContainsAny(text[:colon], "/]")) {
		port, err := strconv.ParseUint(text[colon+1:], 10, 16)
		if err != nil || port == 0 {
			return r, errors.New("the port must be from 1 to 65535")
		}
		text, r.port = text[:colon], uint16(port)
	}
	if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		text = text[1 : len(text)-1]
	}
	if ip, err := netip.ParseAddr(text); err == nil {
		text += "/" + strconv.Itoa(ip.BitLen())
	}
	r.prefix, err = netip.ParsePrefix(text)
	if err != nil {
		return r, errors.New("want CIDR[:PORT] or IP[:PORT], such as 192.168.1.0/24:554")
	}
	r.prefix = r.prefix.Masked()
	if r.prefix.Addr().Is4In6() {
		r.prefix = netip.PrefixFrom(r.prefix.Addr().Unmap(), r.prefix.Bits()-96)
	}
	if slices.ContainsFunc(neverAllowed, func(p netip.Prefix) bool { return p.Overlaps(r.prefix) && p.Bits() <= r.prefix.Bits() }) {
		return r, errors.New("link-local, multicast, unspecified and cloud metadata addresses cannot be allowed")
	}
	return r, nil
}

func (a Allow) contains(ip netip.Addr, port uint16) bool {
	return slices.ContainsFunc(a, func(r rule) bool { return r.prefix.Contains(ip) && (r.port == 0 || r.port == port) })
}
