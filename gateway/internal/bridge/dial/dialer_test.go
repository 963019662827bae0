package dial

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// fake is a Dialer that has no access to DNS or to a network.
type fake struct {
	*Dialer
	names  map[string]string // values are addresses, separated by spaces
	dialed []string
}

func newFake(t *testing.T, cfg Config, allow string) *fake {
	t.Helper()
	var err error
	cfg.Allow, err = ParseAllow(strings.Fields(allow))
	if err != nil {
		t.Fatal(err)
	}
	f := &fake{Dialer: New(cfg), names: map[string]string{"node.test": "10.0.0.7 fd00::7"}}
	f.lookup = func(_ context.Context, _, host string) (ips []netip.Addr, _ error) {
		for text := range strings.FieldsSeq(f.names[host]) {
			ips = append(ips, netip.MustParseAddr(text))
		}
		return ips, nil
	}
	f.connect = func(_ context.Context, _, address string) (net.Conn, error) {
		f.dialed = append(f.dialed, address)
		return nil, nil
	}
	f.interfaceAddrs = func() ([]net.Addr, error) {
		return []net.Addr{&net.IPNet{IP: net.IPv4(10, 0, 0, 5), Mask: net.CIDRMask(8, 32)}}, nil
	}
	return f
}

func TestRules(t *testing.T) {
	const (
		public  = "11.0.0.1:80 172.32.0.1:80 100.128.0.1:80 [2a00::1]:80 [::ffff:11.0.0.1]:80 [64:ff9b::11.0.0.1]:80 [2002:b00:1::]:80 "
		private = `127.0.0.2:80 [::1]:80 10.0.0.1:80 172.31.0.1:80 192.168.0.1:80 100.64.0.1:80 192.0.0.1:80 198.19.0.1:80 240.0.0.1:80
			203.0.113.1:80 [fd00::1]:80 [fec0::1]:80 [2001:db8::1]:80 [::ffff:10.0.0.1]:80 [64:ff9b::10.0.0.1]:80 [2002:7f00:1::]:80
			[64:ff9b:1::11.0.0.1]:80 [::11.0.0.1]:80 node.test:80 `
		never = `0.0.0.0:80 0.1.2.3:80 [::]:80 [::ffff:0.0.0.0]:80 169.254.1.1:80 [fe80::1]:80 [fe80::1%a]:80 [2a00::1%a]:80 [::1%a]:80
			224.0.0.251:80 255.255.255.255:80 [ff02::1]:80 [2001::1]:80 [::ffff:169.254.1.1]:80 [64:ff9b::169.254.1.1]:80
			[64:ff9b:1::169.254.1.1]:80 [2002:a9fe:101::]:80 [::169.254.1.1]:80 :80 11.0.0.1 11.0.0.1:0 11.0.0.1:65616 11.0.0.1:http `
	)
	listeners := func() []string {
		return []string{"", "off", ":1", "0.0.0.0:2", "[::]:3", "node.test:4", "unknown.test:5", "[::ffff:11.0.0.1]:6"}
	}
	for name, c := range map[string]struct {
		cfg                     Config
		allow, reached, refused string
	}{
		"default":    {reached: public, refused: private + never},
		"everything": {allow: "0.0.0.0/0 ::/0", reached: public + private, refused: never},
		"all IPv6":   {allow: "::/0", reached: "[fd00::1]:80", refused: "[::ffff:10.0.0.1]:80 [64:ff9b::10.0.0.1]:80 [2002:a00:1::]:80"},
		"only listed": {
			Config{OnlyAllowed: true}, "12.0.0.1 10.9.0.0/16", "12.0.0.1:80 [64:ff9b::12.0.0.1]:80 10.9.1.1:80", public + private + never,
		},
		"forms of entries": {
			allow:   "10.1.2.3/16:554 10.2.0.1 10.3.0.1:554 fd01::/16:554 [fd02::1]:554 fd03::1:554 ::ffff:10.4.0.0/112",
			reached: "10.1.9.9:554 10.2.0.1:1 10.3.0.1:554 [fd01::9]:554 [fd02::1]:554 [fd03::1:554]:1 10.4.1.1:1",
			refused: "10.1.9.9:555 10.2.0.2:1 10.3.0.1:555 [fd01::9]:555 [fd02::1]:555 [fd03::1]:554 10.5.1.1:1",
		},
		"forbidden": {
			cfg: Config{Forbidden: listeners}, allow: "0.0.0.0/0 ::/0",
			reached: "10.0.0.6:1 11.0.0.1:2 10.0.0.5:4 11.0.0.2:6 127.0.0.1:7",
			refused: `127.0.0.9:1 10.0.0.5:1 [::1]:2 10.0.0.5:02 127.0.0.1:3 [::ffff:10.0.0.5]:3 10.0.0.7:4 [fd00::7]:4 node.test:4
				11.0.0.1:5 11.0.0.1:6 [64:ff9b::11.0.0.1]:6`,
		},
	} {
		for addresses, want := range map[string]error{c.reached: nil, c.refused: bridge.ErrAddress} {
			for address := range strings.FieldsSeq(addresses) {
				f := newFake(t, c.cfg, c.allow)
				_, resolveErr := f.Resolve(t.Context(), address)
				_, err := f.DialContext(t.Context(), "tcp", address)
				if !errors.Is(err, want) || !errors.Is(resolveErr, want) || (len(f.dialed) > 0) != (want == nil) {
					t.Errorf("%s: %s: got %v and %v, and dialed %v; want %v", name, address, resolveErr, err, f.dialed, want)
				}
			}
		}
	}
}

func TestNameIsCheckedAtEachConnect(t *testing.T) {
	f := newFake(t, Config{}, "")
	for answer, want := range map[string]error{"10.0.0.1 ::ffff:11.0.0.1 ::1": nil, "127.0.0.1": bridge.ErrAddress, "": errNoAddress} {
		f.names["camera.test"] = answer
		if _, err := f.DialContext(t.Context(), "tcp", "camera.test:554"); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", answer, err, want)
		}
	}
	if want := []string{"11.0.0.1:554"}; !slices.Equal(f.dialed, want) {
		t.Errorf("dialed %v, want %v", f.dialed, want)
	}
}

func TestBrokenIPv6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, Config{}, "")
		f.names["dual.test"] = "2a00::1 2a00::2 2a00::3 11.0.0.1"
		f.connect = func(ctx context.Context, _, address string) (net.Conn, error) {
			if address[0] == '[' {
				<-ctx.Done()
			}
			return nil, ctx.Err()
		}
		start := time.Now()
		if _, err := f.DialContext(t.Context(), "tcp", "dual.test:80"); err != nil || time.Since(start) != fallbackTimeout {
			t.Errorf("got %v after %v, want a connection after %v", err, time.Since(start), fallbackTimeout)
		}
		if got, _ := f.Resolve(t.Context(), "dual.test:80"); !got.Addr().Is4() {
			t.Errorf("got %v, want IPv4", got)
		}
	})
}

func TestTLS(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		l, err := sim.ClientEnv(t).ListenTCP("127.0.0.1:443")
		if err != nil {
			t.Fatal(err)
		}
		f := newFake(t, Config{}, "127.0.0.1")
		f.connect, f.roots = New(Config{Env: sim.NodeEnv(t)}).connect, x509.NewCertPool()
		f.names["other.test"] = "127.0.0.1"
		expect := func(address string, want error, text string) {
			t.Helper()
			c, err := f.DialTLSContext(t.Context(), "tcp", address)
			if !errors.Is(err, want) || err != nil && !strings.Contains(err.Error(), text) {
				t.Errorf("%s: got %v, want %v with %q", address, err, want, text)
			}
			if err == nil {
				c.Close()
			}
		}
		expect("127.0.0.1:443", context.DeadlineExceeded, "")
		server := &httptest.Server{Listener: l, Config: &http.Server{ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0)}}
		server.StartTLS()
		defer server.Close()
		expect("127.0.0.1:443", bridge.ErrTLS, "not trusted")
		f.roots.AddCert(server.Certificate())
		expect("127.0.0.1:443", nil, "")
		expect("other.test:443", bridge.ErrTLS, "another name")
		expect("127.0.0.2:443", bridge.ErrAddress, "--dial-allow")
	})
}

func TestParseAllowRefuses(t *testing.T) {
	for _, entry := range []string{
		"", ":", "[", "[]", "camera.test", "10.0.0.0/33", "10.0.0.0/8:", "10.0.0.1:0", "10.0.0.1:65536", "fd00::1%a", "169.254.1.0/24", "0.0.0.0", "::",
	} {
		if got, err := ParseAllow([]string{entry}); err == nil {
			t.Errorf("%q: got %v, want an error", entry, got)
		}
	}
}

func FuzzParseAllow(f *testing.F) {
	for _, seed := range []string{"10.0.0.0/8:554", "[::1]:1", "::ffff:10.0.0.0/90"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, entry string) {
		if a, err := ParseAllow([]string{entry}); err == nil && !a.contains(a[0].prefix.Addr().Unmap(), a[0].port) {
			t.Errorf("%q does not contain its own address", entry)
		}
	})
}
