package gateway_test

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

func TestDefaultsPass(t *testing.T) {
	cfg := fixture.DefaultConfig(t)
	if err := cfg.Check(); err != nil {
		t.Errorf("the defaults are refused: %v", err)
	}
	if cfg.HTTP != "127.0.0.1:8080" || cfg.Admin != "127.0.0.1:9090" || cfg.Data != "./sluice-data" || cfg.DrainDeadline.String() != "5m0s" {
		t.Errorf("got %+v, want the documented defaults", cfg)
	}
}

func TestCheck(t *testing.T) {
	t.Parallel()
	open := func(c *gateway.Config) { c.Open = true }
	for _, tc := range []struct {
		name   string
		change func(*gateway.Config)
		want   string // substring of the error; "" for no error
	}{
		{"all interfaces", func(c *gateway.Config) { c.HTTP = ":8080" }, "--open"},
		{"all interfaces by address", func(c *gateway.Config) { c.HTTP = "0.0.0.0:8080" }, "--auth-token-file"},
		{"all interfaces, IPv6", func(c *gateway.Config) { c.HTTP = "[::]:8080" }, "--open"},
		{"a name", func(c *gateway.Config) { c.HTTP = "media.example:8080" }, "--open"},
		{"public", func(c *gateway.Config) { c.HTTP = "192.0.2.1:8080" }, "--open"},
		{"public and open", func(c *gateway.Config) { c.HTTP = "192.0.2.1:8080"; open(c) }, ""},
		{"public with tokens", func(c *gateway.Config) { c.HTTP = "192.0.2.1:8080"; c.AuthTokenFile = "tokens" }, ""},
		{"localhost", func(c *gateway.Config) { c.HTTP = "localhost:0" }, ""},
		{"IPv6 loopback", func(c *gateway.Config) { c.HTTP = "[::1]:0" }, ""},
		{"mapped loopback", func(c *gateway.Config) { c.HTTP = "[::ffff:127.0.0.1]:0" }, ""},
		{"media on loopback of a public node", func(c *gateway.Config) { c.HTTP = ":8080"; open(c); c.Media = "127.0.0.1:8189" }, "media: 127.0.0.1:8189 cannot be reached"},
		{"media port only", func(c *gateway.Config) { c.HTTP = ":8080"; open(c); c.Media = ":8189" }, ""},
		{"media by name", func(c *gateway.Config) { c.Media = "localhost:8189" }, "media: "},
		{"no port", func(c *gateway.Config) { c.HTTP = "127.0.0.1" }, "http: "},
		{"port too large", func(c *gateway.Config) { c.HTTP = "127.0.0.1:65536" }, "http: "},
		{"port by name", func(c *gateway.Config) { c.Admin = "127.0.0.1:http" }, "admin: "},
		{"no admin", func(c *gateway.Config) { c.Admin = "off" }, ""},
		{"certificate alone", func(c *gateway.Config) { c.TLSCert = "x" }, "tls-cert, tls-key: "},
		{"key alone", func(c *gateway.Config) { c.TLSKey = "x" }, "tls-cert, tls-key: "},
		{"wildcard advertised", func(c *gateway.Config) { c.Advertise = []string{"0.0.0.0"} }, "advertise: 0.0.0.0 cannot be reached"},
		{"with a port", func(c *gateway.Config) {
			c.Advertise = []string{"192.0.2.1:8189", "[::1]:2", "kubernetes:a:3"}
			c.Media = "[::]:8189"
		}, ""},
		{"with port 0", func(c *gateway.Config) { c.Advertise = []string{"192.0.2.1:0"} }, "is not a number from 1 to 65535"},
		{"a URL to advertise", func(c *gateway.Config) { c.Advertise = []string{"https://example.org"} }, "neither an IP address nor a host name"},
		{"no address", func(c *gateway.Config) { c.Advertise = []string{"192.0.2.256"} }, "neither an IP address nor a host name"},
		{"a name and an address", func(c *gateway.Config) { c.Advertise = []string{"media.example.org", "192.0.2.1"} }, ""},
		{"the other family", func(c *gateway.Config) { c.Advertise = []string{"2001:db8::1"} }, "2001:db8::1 is unreachable, because media listens only on 127.0.0.1"},
		{"the other family, by media", func(c *gateway.Config) { c.Media, c.Advertise = "[::1]:8189", []string{"192.0.2.1"} }, "192.0.2.1 is unreachable"},
		{"both families", func(c *gateway.Config) { c.Media, c.Advertise = "0.0.0.0:8189", []string{"192.0.2.1", "2001:db8::1"} }, ""},
		{"interfaces", func(c *gateway.Config) { c.Interfaces = []string{"eth*", "!eth1"} }, ""},
		{"no interface", func(c *gateway.Config) { c.Interfaces = []string{"!"} }, "interfaces: "},
		{"no pattern", func(c *gateway.Config) { c.Interfaces = []string{"eth["} }, `interfaces: "eth["`},
		{"URL without scheme", func(c *gateway.Config) { c.URL = "example.com" }, "url: "},
		{"URL of FTP", func(c *gateway.Config) { c.URL = "ftp://example.com" }, "url: "},
		{"certificates for an address", func(c *gateway.Config) { c.ACMEDomains = []string{"192.0.2.1"} }, "acme-domains: 192.0.2.1 is an address"},
		{"certificates beside a file", func(c *gateway.Config) {
			c.ACMEDomains, c.TLSCert, c.TLSKey, c.HTTPRedirect = []string{"a.example.org"}, "x", "x", ":80"
		}, ""},
		{"HTTP redirect without HTTPS", func(c *gateway.Config) { c.HTTPRedirect = ":80" }, "http-redirect: there is no HTTPS"},
		{"HTTPS only without a certificate", func(c *gateway.Config) { c.HTTPSOnly = true }, "https-only: every request would be rejected"},
		{"negative HSTS", func(c *gateway.Config) { c.HSTS = -1 }, "hsts: "},
		{"URL with query", func(c *gateway.Config) { c.URL = "https://example.com/?a" }, "url: "},
		{"URL with user", func(c *gateway.Config) { c.NodeURL = "https://a@example.com" }, "node-url: "},
		{"URL with path", func(c *gateway.Config) { c.URL, c.Open = "https://example.com/live", true }, ""},
		{"node with dot", func(c *gateway.Config) { c.Node = "a.b" }, "node: "},
		{"reserved node", func(c *gateway.Config) { c.Node = "self" }, "node: "},
		{"node", func(c *gateway.Config) { c.Node = "fra-1" }, ""},
		{"no data", func(c *gateway.Config) { c.Data = "" }, "data: "},
		{"negative time", func(c *gateway.Config) { c.DrainDeadline = -1 }, "drain-deadline: "},
		{"a delay beyond the deadline", func(c *gateway.Config) { c.ShutdownDelay = time.Hour }, "shutdown-delay: want 0s to the drain-deadline of 5m0s"},
		{"a negative delay", func(c *gateway.Config) { c.ShutdownDelay = -1 }, "shutdown-delay: "},
		{"a timeout below one check", func(c *gateway.Config) { c.ConsentTimeout = time.Second }, "consent-timeout: want 10s to 10m0s"},
		{"no timeout", func(c *gateway.Config) { c.ConsentTimeout = 0 }, "consent-timeout: "},
		{"negative limit", func(c *gateway.Config) { c.MaxRooms = -1 }, "max-rooms"},
		{"TURN off", func(c *gateway.Config) { c.TURN, c.TURNTLS, c.TURNPorts = "off", "off", "" }, ""},
		{"TURN without a host", func(c *gateway.Config) { c.TURN = "3478" }, `turn: "3478" is not HOST:PORT: write :3478`},
		{"TURN on loopback", func(c *gateway.Config) { c.HTTP, c.Open, c.TURN = "0.0.0.0:80", true, "127.0.0.1:3478" }, "turn: 127.0.0.1:3478 cannot be reached"},
		{"TURN over TLS without a certificate", func(c *gateway.Config) { c.TURNTLS = ":5349" }, "turn-tls: there is no certificate: set --acme-domains, or --tls-cert"},
		{"relay ports", func(c *gateway.Config) { c.TURNPorts = "60000-50000" }, `turn-relay-ports: "60000-50000" is not a range`},
		{"public with JWKS", func(c *gateway.Config) {
			c.HTTP, c.AuthJWKS = "0.0.0.0:8080", "https://example.com/keys"
			c.AuthIssuer, c.AuthAudience = "https://example.com", "sluice"
		}, ""},
		{"public with an auth webhook", func(c *gateway.Config) {
			c.HTTP, c.AuthWebhook, c.AuthWebhookSecretFile = "0.0.0.0:8080", "https://example.com/ask", "secrets"
		}, ""},
		{"auth webhook without a secret", func(c *gateway.Config) { c.AuthWebhook = "https://example.com/ask" }, "auth-webhook-secret-file"},
		{"fail-open without an auth webhook", func(c *gateway.Config) { c.AuthWebhookFailOpen = true }, "auth-webhook-fail-open: "},
		{"audience without keys", func(c *gateway.Config) { c.AuthAudience = "sluice" }, "auth-audience: "},
		{"JWKS that is not a URL", func(c *gateway.Config) { c.AuthJWKS = "keys.json" }, "auth-jwks: "},
		{"public with a key file", func(c *gateway.Config) { c.HTTP, c.AuthKeyFile = "0.0.0.0:8080", "keys" }, ""},
		{"the first node", func(c *gateway.Config) { c.Cluster, c.BootstrapExpect = "127.0.0.1:8300", 1 }, ""},
		{"a node that joins", func(c *gateway.Config) { c.Cluster, c.Join = "127.0.0.1:8300", []string{"nodes.example:8300"} }, ""},
		{"zero relay fanout", func(c *gateway.Config) { c.RelayFanout = 0 }, "relay-fanout: "},
		{"no cluster", func(c *gateway.Config) { c.Cluster = "off" }, ""},
		{"joining without an address", func(c *gateway.Config) { c.Join = []string{"127.0.0.1:8300"} }, "set --cluster"},
		{"cluster without bootstrap or join", func(c *gateway.Config) { c.Cluster = "127.0.0.1:8300" }, "--join"},
		{"cluster without a host", func(c *gateway.Config) { c.Cluster, c.BootstrapExpect = ":8300", 1 }, "reach this one"},
		{"a cluster on a wildcard", func(c *gateway.Config) { c.Cluster, c.BootstrapExpect = "0.0.0.0:8300", 1 }, "such as --cluster node1:7443"},
		{"a cluster without a port", func(c *gateway.Config) { c.Cluster, c.BootstrapExpect = "127.0.0.1", 1 }, "cluster: "},
		{"four nodes", func(c *gateway.Config) {
			c.Cluster, c.BootstrapExpect, c.Join = "127.0.0.1:8300", 4, []string{"a:8300"}
		}, "1, 3 or 5"},
		{"three nodes without join", func(c *gateway.Config) { c.Cluster, c.BootstrapExpect = "127.0.0.1:8300", 3 }, "the addresses of the other nodes"},
		{"join without a port", func(c *gateway.Config) { c.Cluster, c.Join = "127.0.0.1:8300", []string{"a"} }, `join: "a"`},
		{"a cluster's certificate without its key", func(c *gateway.Config) { c.ClusterCA, c.ClusterCert = "ca", "cert" }, "cluster-cert, cluster-key: "},
		{"cluster certificate without a CA", func(c *gateway.Config) { c.ClusterCert, c.ClusterKey = "cert", "key" }, "cluster-cert: "},
		{"join token without join", func(c *gateway.Config) { c.ClusterTokenFile = "token" }, "cluster-token-file: "},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cfg := fixture.DefaultConfig(t)
			tc.change(&cfg)
			err := cfg.Check()
			switch {
			case tc.want == "" && err != nil:
				t.Errorf("got %v, want no error", err)
			case tc.want != "" && err == nil:
				t.Errorf("got no error, want one with %q", tc.want)
			case tc.want != "" && !strings.Contains(err.Error(), tc.want):
				t.Errorf("got %q, want %q in it", err, tc.want)
			}
		})
	}
}

func TestCheckReportsAllErrors(t *testing.T) {
	cfg := fixture.DefaultConfig(t)
	cfg.HTTP, cfg.Admin, cfg.Node = "x", "y", "a.b"
	err := cfg.Check()
	if err == nil {
		t.Fatal("no error")
	}
	for _, want := range []string{"http: ", "admin: ", "node: "} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not in %q", want, err)
		}
	}
}

func TestDocsAreGenerated(t *testing.T) {
	want := gateway.Markdown()
	testenv.WantGenerated(t, "docs/reference/configuration.md", want, *update)
	for _, o := range []string{"--http", "SLUICE_AUTH_TOKEN_FILE", "--drain-deadline"} {
		if !strings.Contains(want, o) {
			t.Errorf("the document does not mention %s", o)
		}
	}
}

func TestParseFile(t *testing.T) {
	values, err := gateway.ParseFile([]byte("http: 127.0.0.1:0 # free port\nopen: true\nmax-rooms: 12\ndrain-deadline: \"10s\"\n" +
		"advertise:\n  - 192.0.2.1\n  - 2001:db8::1\nurl: 'https://example.com'\n"))
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := gateway.FromValues(values)
	if err != nil {
		t.Fatal(err)
	}
	want := fixture.DefaultConfig(t)
	want.HTTP, want.Open, want.MaxRooms, want.URL = "127.0.0.1:0", true, 12, "https://example.com"
	want.DrainDeadline = 10e9
	want.Advertise = []string{"192.0.2.1", "2001:db8::1"}
	if !reflect.DeepEqual(cfg, want) {
		t.Errorf("got %+v, want %+v", cfg, want)
	}
}

func TestParseFileRefuses(t *testing.T) {
	for _, tc := range []struct{ name, text, want string }{
		{"unknown key", "http: 127.0.0.1:0\nhtpp: x\n", "test.yaml:2: htpp: unknown setting"},
		{"underscore", "\n\nmax_rooms: 3\n", "test.yaml:3: max_rooms: unknown setting; did you mean max-rooms?"},
		{"not a number", "max-rooms: many\n", "test.yaml:1: max-rooms: "},
		{"duration without unit", "drain-deadline: 300\n", "test.yaml:1: drain-deadline: "},
		{"not a bool", "open: perhaps\n", "test.yaml:1: open: "},
		{"not a level", "log-level: loud\n", "test.yaml:1: log-level"},
		{"a map for a value", "http:\n  host: x\n", "test.yaml:1: http: want a plain value"},
		{"no value", "http:\n", "test.yaml:1: http: has no value"},
		{"list of lists", "advertise: [[192.0.2.1]]\n", "test.yaml:1: advertise: "},
		{"file in file", "config: other.yaml\n", "test.yaml:1: config: cannot be set in the file"},
		{"twice", "open: true\nopen: false\n", "test.yaml:2: "},
		{"a list", "- http\n", "test.yaml:1: want lines"},
		{"no YAML", "http: [a\nadmin: b\n", "while parsing a flow sequence from line 1"},
		{"alias", "http: &a 127.0.0.1:0\nadmin: *a\n", "test.yaml:1: http: want a plain value"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_, err := gateway.ParseFile([]byte(tc.text))
			if err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %v, want %q", err, tc.want)
			}
		})
	}
	_, err := gateway.ParseFile([]byte("a: 1\nb: 2\nmax-rooms: x\n"))
	if err == nil || len(strings.Split(err.Error(), "\n")) != 3 {
		t.Errorf("got %v, want three errors at once", err)
	}
}

func TestLoadFile(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"unsafe.yaml": "http: 0.0.0.0:80\n",
		"large.yaml":  strings.Repeat("#\n", 1<<20),
	} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := gateway.LoadFile(path); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: got %v, want an error that names the file", name, err)
		}
	}
	if _, err := gateway.LoadFile(filepath.Join(dir, "missing.yaml")); err == nil {
		t.Error("got no error for a missing file")
	}
}

func FuzzParseFile(f *testing.F) {
	f.Add([]byte("http: 127.0.0.1:0\nadvertise: [192.0.2.1]\n"))
	f.Add([]byte("open: yes\n---\nx: 1"))
	f.Add([]byte("? a\n: &x *x"))
	f.Fuzz(func(t *testing.T, text []byte) {
		values, err := gateway.ParseFile(text)
		if err != nil {
			return
		}
		if _, err := gateway.FromValues(values); err != nil {
			t.Errorf("FromValues refuses a file that ParseFile accepted: %v", err)
		}
	})
}
