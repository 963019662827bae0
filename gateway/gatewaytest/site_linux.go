package gatewaytest

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// NAT is a router's type of address translation for UDP over IPv4, named as in RFC
// 3489. TCP is always translated per connection, and IPv6 never.
type NAT uint8

// The NAT types. All but Symmetric use one mapping for all destinations, and differ in
// which hosts may send to it.
const (
	NoNAT          NAT = iota
	FullCone           // any host
	RestrictedCone     // any port of a host that the client has sent to
	PortRestricted     // only an address and port that the client has sent to
	Symmetric          // like PortRestricted, with a new mapping per destination
)

// Firewall is a router's policy for outgoing traffic.
type Firewall uint8

// The firewall policies. All admit only incoming traffic that belongs to an outgoing
// flow.
const (
	OpenOut    Firewall = iota // everything may go out
	NoUDP                      // UDP is dropped
	OnlyTCP443                 // everything is dropped but TCP to port 443
)

// Families is the set of IP versions of a Site.
type Families uint8

// The families. DualStack is both.
const (
	IPv4 Families = 1 << iota
	IPv6
	DualStack = IPv4 | IPv6
)

// Router configures a router between the client and the servers.
type Router struct {
	NAT      NAT
	Firewall Firewall
	// MTU is the MTU of its inner link. Zero means 1500.
	MTU int
	// Mute makes the router drop oversized packets without an ICMP error. Like real
	// routers of that kind, it clamps the TCP maximum segment size.
	Mute bool
}

// Site is a client behind routers, and servers on a public network. The servers have no
// route to addresses behind a NAT, so any reply that arrives was translated.
type Site struct {
	Client *Namespace
	Server *Namespace
	// Routers are ordered from the client outwards. Their devices are named in and out.
	Routers []*Namespace

	t        testing.TB
	lab      *Lab
	families Families
	profile  []Router
}

// Addresses of the servers. Both belong to the same machine.
var (
	Server4      = netip.MustParseAddr("203.0.113.2")
	OtherServer4 = netip.MustParseAddr("203.0.113.3")
	Server6      = netip.MustParseAddr("2001:db8::2")
	OtherServer6 = netip.MustParseAddr("2001:db8::3")
)

// Site builds a site with at least one router. The routers are given from the client
// outwards.
func (l *Lab) Site(families Families, routers ...Router) *Site {
	l.t.Helper()
	s := &Site{t: l.t, lab: l, families: families, profile: routers}
	s.Server = l.Namespace("srv")
	for i := range routers {
		s.Routers = append(s.Routers, l.Namespace(fmt.Sprintf("r%d", i+1)))
	}
	s.Client = l.Namespace("cli")
	inner := s.Client
	for i, r := range s.Routers {
		mtu := routers[i].MTU
		if mtu == 0 {
			mtu = 1500
		}
		s.cable(inner, r, i, mtu)
		inner = r
	}
	s.cable(inner, s.Server, len(routers), 1500)
	s.address()
	s.route()
	for i, r := range s.Routers {
		s.NFT(r, routers[i].rules())
	}
	s.NFT(s.Server, countRules)
	return s
}

// outer returns the name of a namespace's outward device. The only device of the client
// and of the server is named eth0.
func (s *Site) outer(n *Namespace) string {
	if n == s.Client {
		return "eth0"
	}
	return "out"
}

func (s *Site) inner(n *Namespace) string {
	if n == s.Server {
		return "eth0"
	}
	return "in"
}

// cable connects two adjacent namespaces with link number i.
func (s *Site) cable(a, b *Namespace, i, mtu int) {
	s.t.Helper()
	from, to := s.outer(a), s.inner(b)
	s.lab.run("-n", a.Name, "link", "add", from, "mtu", fmt.Sprint(mtu), "type", "veth", "peer", "name", to, "mtu", fmt.Sprint(mtu), "netns", b.Name)
	for _, family := range s.list() {
		bits := s.network(family, i).Bits()
		s.lab.up(a, from, netip.PrefixFrom(s.at(family, i, i), bits))
		s.lab.up(b, to, netip.PrefixFrom(s.at(family, i, i+1), bits))
	}
	s.lab.waitRunning(a, from)
	s.lab.waitRunning(b, to)
}

func (s *Site) list() []Families {
	var all []Families
	for _, f := range []Families{IPv4, IPv6} {
		if s.families&f != 0 {
			all = append(all, f)
		}
	}
	return all
}

// network returns the prefix of a link: the home network, a carrier network or, for the
// last link, the public one.
func (s *Site) network(family Families, cable int) netip.Prefix {
	world := cable == len(s.profile)
	switch {
	case family == IPv4 && world:
		return netip.MustParsePrefix("203.0.113.0/24")
	case family == IPv4 && cable == 0:
		return netip.MustParsePrefix("192.168.1.0/24")
	case family == IPv4:
		return netip.MustParsePrefix(fmt.Sprintf("100.64.%d.0/24", cable))
	case world:
		return netip.MustParsePrefix("2001:db8::/64")
	default:
		return netip.MustParsePrefix(fmt.Sprintf("2001:db8:0:%d::/64", cable+1))
	}
}

// address gives the servers their second addresses.
func (s *Site) address() {
	s.t.Helper()
	if s.families&IPv4 != 0 {
		s.lab.up(s.Server, "eth0", netip.PrefixFrom(OtherServer4, 24))
	}
	if s.families&IPv6 != 0 {
		s.lab.up(s.Server, "eth0", netip.PrefixFrom(OtherServer6, 64))
	}
}

// route adds default routes outwards, and routes inwards where there is no NAT.
func (s *Site) route() {
	s.t.Helper()
	chain := append([]*Namespace{s.Client}, s.Routers...)
	chain = append(chain, s.Server)
	for _, family := range s.list() {
		for i, n := range chain {
			if i < len(chain)-2 { // the next one outwards is a router
				s.lab.run("-n", n.Name, "route", "add", "default", "via", s.at(family, i, i+1).String())
			}
			for cable := i - 2; cable >= 0; cable-- { // networks behind the next one inwards
				if family == IPv6 || !s.translates(cable, i-1) {
					s.lab.run("-n", n.Name, "route", "add", s.network(family, cable).String(), "via", s.at(family, i-1, i-1).String())
				}
			}
		}
	}
	for _, r := range s.Routers {
		s.sysctl(r, "ipv4/ip_forward", "1")
		s.sysctl(r, "ipv6/conf/all/forwarding", "1")
	}
}

// sysctl sets a network parameter of a namespace.
func (s *Site) sysctl(n *Namespace, name, value string) {
	s.t.Helper()
	if err := n.Do(func() error { return os.WriteFile("/proc/sys/net/"+name, []byte(value), 0) }); err != nil {
		s.t.Fatalf("lab: %v", err)
	}
}

// at returns the address of namespace i on a link, counting from the client as 0. The
// client and the server have the second address of their network.
func (s *Site) at(family Families, cable, i int) netip.Addr {
	first := s.network(family, cable).Addr().Next()
	isInner := i == cable
	if isInner == (cable == 0) {
		return first.Next()
	}
	return first
}

// translates reports whether traffic from a link has been translated when it leaves
// router number last, counting from 1.
func (s *Site) translates(cable, last int) bool {
	for _, r := range s.profile[cable:last] {
		if r.NAT != NoNAT {
			return true
		}
	}
	return false
}

// NFT loads more rules into one of the site's namespaces, as nft -f does.
func (s *Site) NFT(n *Namespace, rules string) {
	s.t.Helper()
	cmd := exec.Command(s.lab.ip, "netns", "exec", n.Name, Tool(s.t, "nft"), "-f", "-")
	cmd.Stdin = strings.NewReader(rules)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("lab: nft in %s: %v: %s\n%s", n.Name, err, out, rules)
	}
}

// rules returns a router's nftables rules. Unsolicited traffic from outside is dropped
// silently.
func (r Router) rules() string {
	var b strings.Builder
	b.WriteString(`table inet wall {
  chain blocked {
  }
  chain forward {
    type filter hook forward priority filter; policy drop;
    jump blocked
    ct state established,related accept
    ct status dnat accept
    iifname "in" accept
  }
  chain input {
    type filter hook input priority filter; policy accept;
    iifname "out" meta l4proto { tcp, udp } drop
  }
  chain output {
    type filter hook output priority filter; policy accept;
  }
}
`)
	b.WriteString(r.Firewall.rules())
	if r.Mute {
		b.WriteString(`add rule inet wall output icmp type destination-unreachable icmp code frag-needed drop
add rule inet wall output icmpv6 type packet-too-big drop
insert rule inet wall forward tcp flags syn tcp option maxseg size set 1200
`)
	}
	b.WriteString(r.NAT.rules())
	return b.String()
}

// rules returns nftables rules that replace the previous firewall policy.
func (f Firewall) rules() string {
	rules := "flush chain inet wall blocked\n"
	switch f {
	case OpenOut:
	case NoUDP:
		rules += "add rule inet wall blocked meta l4proto udp drop\n"
	case OnlyTCP443:
		rules += `add rule inet wall blocked ct state related return
add rule inet wall blocked iifname "in" tcp dport 443 return
add rule inet wall blocked iifname "out" tcp sport 443 return
add rule inet wall blocked drop
`
	}
	return rules
}

// rules returns the nftables rules of a NAT type. The cone types rely on the kernel
// preserving an unused source port: they record the sender under that port and forward
// incoming packets for it there.
func (n NAT) rules() string {
	const table = `table ip nat {
  map open { %s; flags dynamic,timeout; timeout 5m; size 65535; }
  chain learn {
    type filter hook postrouting priority srcnat - 10;
    oifname "out" meta l4proto udp update @open { %s : ip saddr }
  }
  chain pre {
    type nat hook prerouting priority dstnat;
    iifname "out" meta l4proto udp dnat to %s map @open
  }
}
`
	const masquerade = `table ip nat {
  chain post {
    type nat hook postrouting priority srcnat;
    oifname "out" masquerade%s
  }
}
`
	switch n {
	case FullCone:
		return fmt.Sprintf(table, "type inet_service : ipv4_addr", "udp sport", "udp dport") + fmt.Sprintf(masquerade, "")
	case RestrictedCone:
		return fmt.Sprintf(table, "type inet_service . ipv4_addr : ipv4_addr", "udp sport . ip daddr", "udp dport . ip saddr") + fmt.Sprintf(masquerade, "")
	case PortRestricted:
		return fmt.Sprintf(masquerade, "")
	case Symmetric:
		return fmt.Sprintf(masquerade, " fully-random")
	default:
		return ""
	}
}

// Block changes the firewall of the outermost router, including for established flows.
func (s *Site) Block(f Firewall) {
	s.t.Helper()
	s.NFT(s.Routers[len(s.Routers)-1], f.rules())
}

// countRules counts the server's incoming and outgoing traffic by protocol and local
// port.
const countRules = `table inet count {
  set in { type inet_proto . inet_service; flags dynamic; size 65535; counter; }
  set out { type inet_proto . inet_service; flags dynamic; size 65535; counter; }
  chain input {
    type filter hook input priority -300;
    iifname "eth0" meta l4proto { tcp, udp } update @in { meta l4proto . th dport counter }
  }
  chain output {
    type filter hook output priority -300;
    oifname "eth0" meta l4proto { tcp, udp } update @out { meta l4proto . th sport counter }
  }
}
`

// Port identifies a port of the server.
type Port struct {
	Protocol string // tcp or udp
	Number   uint16
}

// Traffic holds the counters of one port of the server.
type Traffic struct{ PacketsIn, BytesIn, PacketsOut, BytesOut uint64 }

// Traffic returns the kernel's cumulative counters for all ports of the server.
func (s *Site) Traffic() map[Port]Traffic {
	s.t.Helper()
	all := map[Port]Traffic{}
	s.count("in", func(p Port, packets, bytes uint64) { all[p] = Traffic{PacketsIn: packets, BytesIn: bytes} })
	s.count("out", func(p Port, packets, bytes uint64) {
		t := all[p]
		t.PacketsOut, t.BytesOut = packets, bytes
		all[p] = t
	})
	return all
}

// count reads one of the sets of countRules.
func (s *Site) count(set string, each func(p Port, packets, bytes uint64)) {
	s.t.Helper()
	out, err := exec.Command(s.lab.ip, "netns", "exec", s.Server.Name, Tool(s.t, "nft"), "-j", "list", "set", "inet", "count", set).Output()
	if err != nil {
		s.t.Fatalf("lab: read the counters: %v", err)
	}
	var listed struct {
		NFTables []struct {
			Set struct {
				Elem []struct {
					Elem struct {
						Val     struct{ Concat [2]any }
						Counter struct{ Packets, Bytes uint64 }
					}
				}
			}
		}
	}
	if err := json.Unmarshal(out, &listed); err != nil {
		s.t.Fatalf("lab: read the counters: %v: %s", err, out)
	}
	for _, entry := range listed.NFTables {
		for _, e := range entry.Set.Elem {
			protocol, isText := e.Elem.Val.Concat[0].(string)
			number, isNumber := e.Elem.Val.Concat[1].(float64)
			if !isText || !isNumber {
				s.t.Fatalf("lab: read the counters: %+v is not a port", e.Elem.Val)
			}
			each(Port{protocol, uint16(number)}, e.Elem.Counter.Packets, e.Elem.Counter.Bytes)
		}
	}
}
