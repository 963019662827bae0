//go:build e2e && linux

package monitoring_test

import (
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

var update = flag.Bool("update", false, "rewrite the generated pages")

var (
	// selector matches a metric in PromQL, and its label matchers.
	selector = regexp.MustCompile(`\b((?:sluice|process|go)_\w+)(?:\{([^}]*)\})?`)
	matcher  = regexp.MustCompile(`(\w+)(=~?)"([^"]*)"`)
	// mention matches a metric, or a prefix with *, in prose. The second group reveals a file name.
	mention    = regexp.MustCompile(`\b(sluice_[a-z][a-z0-9_]*\*?)(\.\w)?`)
	definition = regexp.MustCompile(`"(sluice_[a-z0-9_]+)"`)
)

// metric describes a metric family as the nodes export it.
type metric struct {
	kind, help string
	when       string              // the condition under which it was first seen
	labels     map[string][]string // the values of each label; nil if they are not fixed
}

// catalog holds metrics by name.
type catalog map[string]*metric

func scrape(t *testing.T, n *gatewaytest.Node) string {
	t.Helper()
	status, text := request(t, n.Client, http.MethodGet, n.AdminURL()+"/metrics", "", "")
	if status != http.StatusOK {
		t.Fatalf("got status %d for /metrics: %s", status, text)
	}
	return text
}

// add lints a node's metrics, and adds those that are new. If fixed is true, the node
// exports all values of their labels.
func (c catalog) add(t *testing.T, n *gatewaytest.Node, when string, fixed bool) {
	t.Helper()
	text := scrape(t, n)
	promtool(t, text, "check", "metrics")
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(text))
	must(t, err)
	for name, family := range families {
		if c[name] != nil {
			continue
		}
		m := &metric{kind: strings.ToLower(family.GetType().String()), help: family.GetHelp(), when: when, labels: map[string][]string{}}
		for _, sample := range family.GetMetric() {
			for _, label := range sample.GetLabel() {
				var values []string
				if fixed && !slices.Contains([]string{"go", "version", "name", "endpoint"}, label.GetName()) {
					values = append(m.labels[label.GetName()], label.GetValue())
					slices.Sort(values)
				}
				m.labels[label.GetName()] = slices.Compact(values)
			}
		}
		c[name] = m
	}
}

// find returns the metric that has a series of the given name, or nil.
func (c catalog) find(series string) *metric {
	for _, suffix := range []string{"_bucket", "_sum", "_count"} {
		if m := c[strings.TrimSuffix(series, suffix)]; m != nil && m.kind == "histogram" {
			return m
		}
	}
	return c[series]
}

// collect starts a node with each feature that adds metrics, and causes the events that do.
func collect(t *testing.T) catalog {
	t.Helper()
	failing := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(failing.Close)
	certificate, _ := newCertificate(t)
	secrets, c := webhookSecretFile(t), catalog{}
	withWebhook := func(c *gateway.Config) { c.WebhookURL, c.WebhookSecretFile = []string{failing.URL}, secrets }

	busy := gatewaytest.Start(t, withWebhook)
	busy.WaitReady(t)
	offerOnly(t, busy.Client, busy.URL()+"/whip/stuck", webrtc.RTPTransceiverDirectionSendonly)
	offerOnly(t, busy.Client, busy.URL()+"/whep/absent", webrtc.RTPTransceiverDirectionRecvonly)
	gatewaytest.Publish(t, busy.URL(), "demo", 10, gatewaytest.Codecs()[0]).Close(t)

	for _, feature := range []struct {
		when string
		set  func(*gateway.Config)
	}{
		{"Always", func(c *gateway.Config) { c.TURN = "" }},
		{"With TURN", func(*gateway.Config) {}},
		{"In a cluster", func(c *gateway.Config) { c.Cluster, c.BootstrapExpect = "127.0.0.1:0", 1 }},
		{"With a certificate", func(c *gateway.Config) { c.TLSCert, c.TLSKey = certificate, certificate }},
		{"With webhooks", withWebhook},
		{"With a JSON Web Key Set", func(c *gateway.Config) { c.AuthJWKS, c.AuthIssuer, c.AuthAudience = failing.URL, "provider", "sluice" }},
		{"With an auth webhook", func(c *gateway.Config) { c.AuthWebhook, c.AuthWebhookSecretFile = failing.URL, secrets }},
		{"With an analytics store", func(c *gateway.Config) { c.AnalyticsStore = t.TempDir() }},
		{"With Kafka", func(c *gateway.Config) { c.KafkaBrokers = []string{failing.Listener.Addr().String()} }},
		{"With a recording store", func(c *gateway.Config) { c.RecordStore, c.RecordRegion = failing.URL+"/bucket", "test" }},
	} {
		n := gatewaytest.Start(t, feature.set)
		n.WaitReady(t)
		c.add(t, n, feature.when, true)
		must(t, n.Stop())
	}
	testwait.Eventually(t, "a session has a problem, another has ended, and a webhook has failed", func() bool {
		text := scrape(t, busy)
		return strings.Contains(text, "sluice_session_causes{") && strings.Contains(text, "sluice_session_end_total{") &&
			strings.Contains(text, "sluice_webhook_failed_total{")
	})
	c.add(t, busy, "Created by an event", false)
	return c
}

const pageIntro = `# Metrics

Generated from what running nodes export; do not edit. [monitoring.md](../monitoring.md) explains how to scrape them, and has the dashboard and the alerts.

Each node reports only itself, and its counters restart at 0 with the process. No label holds a room, a session or a client's address.
Nodes also export the standard ` + "`go_*` and `process_*`" + ` metrics of the Prometheus Go client.
`

// markdown returns the content of docs/reference/metrics.md.
func (c catalog) markdown() string {
	sections := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(c)) {
		if !strings.HasPrefix(name, "sluice_") {
			continue
		}
		m := c[name]
		var labels []string
		for _, label := range slices.Sorted(maps.Keys(m.labels)) {
			labels = append(labels, strings.TrimSuffix("`"+label+"`: "+strings.Join(m.labels[label], ", "), ": "))
		}
		sections[m.when] += fmt.Sprintf("| `%s` | %s | %s | %s |\n", name, m.kind, strings.Join(labels, "; "), m.help)
	}
	notes := map[string]string{"Created by an event": "Each of these series appears with the first event that it counts. The gauges disappear again instead of reporting 0.\n\n"}
	page := pageIntro
	for _, when := range slices.Sorted(maps.Keys(sections)) {
		page += "\n## " + when + "\n\n" + notes[when] + "| metric | type | labels | meaning |\n|---|---|---|---|\n" + sections[when]
	}
	return page
}

// walk calls visit with each file of the repository that has the extension.
func walk(t *testing.T, extension string, visit func(file, text string)) {
	t.Helper()
	root := gatewaytest.Root(t)
	must(t, filepath.WalkDir(root, func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && file != root && (strings.HasPrefix(d.Name(), ".") || d.Name() == "node_modules" || d.Name() == "testdata"):
			return filepath.SkipDir
		case !d.IsDir() && filepath.Ext(file) == extension && !strings.HasSuffix(file, "_test.go"):
			visit(file, readFile(t, file))
		}
		return nil
	}))
}

// checkQuery checks that the metrics, labels and fixed label values in expr exist.
func (c catalog) checkQuery(t *testing.T, owner, expr string) {
	t.Helper()
	for _, s := range selector.FindAllStringSubmatch(expr, -1) {
		m := c.find(s[1])
		if m == nil {
			t.Errorf("%s: no node exports %s", owner, s[1])
			continue
		}
		for _, l := range matcher.FindAllStringSubmatch(s[2], -1) {
			values, exists := m.labels[l[1]]
			if !strings.HasPrefix(l[3], "$") && (!exists || l[2] == "=" && values != nil && !slices.Contains(values, l[3])) {
				t.Errorf("%s: %s has no series with %s", owner, s[1], l[0])
			}
		}
	}
}

func TestMetrics(t *testing.T) {
	// Without credentials, the store's client would search the home directory.
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	c := collect(t)

	t.Run("reference", func(t *testing.T) {
		testenv.WantGenerated(t, "docs/reference/metrics.md", c.markdown(), *update)
	})
	t.Run("source", func(t *testing.T) {
		walk(t, ".go", func(file, text string) {
			if !strings.Contains(text, `/internal/node/metrics"`) && !strings.Contains(text, "package metrics\n") {
				return
			}
			for _, m := range definition.FindAllStringSubmatch(text, -1) {
				if c[m[1]] == nil {
					t.Errorf("%s defines %s, which none of the nodes in collect exports", file, m[1])
				}
			}
		})
	})
	t.Run("queries", func(t *testing.T) {
		for _, r := range readRules(t) {
			c.checkQuery(t, r.Alert, r.Expr+" "+r.Annotations["description"])
		}
		for _, p := range readDashboard(t).Panels {
			for _, target := range p.Targets {
				c.checkQuery(t, p.Title, target.Expr)
			}
		}
	})
	t.Run("docs", func(t *testing.T) {
		names := slices.Collect(maps.Keys(c))
		walk(t, ".md", func(file, text string) {
			for _, m := range mention.FindAllStringSubmatch(text, -1) {
				prefix, isPrefix := strings.CutSuffix(m[1], "*")
				if m[2] == "" && c.find(m[1]) == nil && !slices.ContainsFunc(names, func(name string) bool { return isPrefix && strings.HasPrefix(name, prefix) }) {
					t.Errorf("%s names %s, which no node exports", file, m[1])
				}
			}
		})
	})
}

// valueOf returns the value of a series of a node, and whether the node exports it.
func valueOf(t *testing.T, n *gatewaytest.Node, series string) (value float64, found bool) {
	t.Helper()
	_, rest, found := strings.Cut(scrape(t, n), "\n"+series+" ")
	if found {
		_, err := fmt.Sscan(rest, &value)
		must(t, err)
	}
	return value, found
}

func TestRecordingSpace(t *testing.T) {
	t.Parallel()
	for reserve, wantSpace := range map[gateway.Size]bool{0: true, 1 << 60: false} {
		n := gatewaytest.Start(t, func(c *gateway.Config) { c.RecordMinFree = reserve })
		if got, found := valueOf(t, n, "sluice_recordings_space_bytes"); !found || got < 0 || (got > 0) != wantSpace {
			t.Errorf("with a reserve of %d: got %v (exported: %t), want space: %t", reserve, got, found, wantSpace)
		}
	}
}

// TestCertificateLifetime has a certificate from a file, and a name for which ACME is
// first down and then issues one.
func TestCertificateLifetime(t *testing.T) {
	certificate, _ := newCertificate(t)
	pebble := gatewaytest.NewPebble(t)
	withCertificates := func(c *gateway.Config) {
		c.TLSCert, c.TLSKey = certificate, certificate
		c.ACMEDomains, c.ACMEDirectory, c.ACMECA = []string{"localhost"}, pebble.Directory, pebble.CA
	}
	const file, issued = `sluice_certificate_lifetime_seconds{name=""}`, `sluice_certificate_lifetime_seconds{name="localhost"}`
	n := gatewaytest.Start(t, withCertificates)
	if got, _ := valueOf(t, n, file); got != certificateLifetime.Seconds() {
		t.Errorf("got a lifetime of %v s, want %v", got, certificateLifetime.Seconds())
	}
	if got, found := valueOf(t, n, issued); found {
		t.Errorf("got a lifetime of %v s for a name without a certificate", got)
	}
	if got, found := valueOf(t, n, `sluice_certificate_expiry_seconds{name="localhost"}`); got != 0 || !found {
		t.Errorf("got the expiry %v (exported: %t) for a name without a certificate, want 0", got, found)
	}
	must(t, n.Stop())

	address := netip.MustParseAddrPort(testenv.FreeAddress(t))
	pebble.Start(gatewaytest.PebbleOptions{TLSPort: int(address.Port()), Life: time.Hour})
	n = gatewaytest.Start(t, withCertificates, func(c *gateway.Config) { c.HTTP = address.String() })
	testwait.Eventually(t, "a lifetime of an hour", func() bool {
		got, _ := valueOf(t, n, issued)
		return got == 3599 // the validity period includes its last second (RFC 5280 section 4.1.2.5)
	})
}
