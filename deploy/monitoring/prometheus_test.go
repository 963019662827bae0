//go:build e2e && long && linux

package monitoring_test

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// jobs maps the jobs that scrape the nodes to the namespace that the dashboard selects.
var jobs = map[string]string{"sluice": ".*", "demo-sluice-nodes": "media"}

// serviceMonitorJob gives its targets the labels that the Prometheus Operator gives the chart's pods.
const serviceMonitorJob = `
  - job_name: demo-sluice-nodes
    honor_labels: true
    static_configs:
      - targets: %s
        labels: {namespace: media, service: demo-sluice-nodes, endpoint: admin, container: sluice}
    relabel_configs:
      - {source_labels: [__address__], regex: ".*:(.*)", target_label: pod, replacement: "demo-sluice-$1"}
`

type prometheus struct {
	t   *testing.T
	url string
}

// startPrometheus runs Prometheus with the example configuration, a shorter interval and
// the additional serviceMonitorJob.
func startPrometheus(t *testing.T, nodes []*gatewaytest.Binary) prometheus {
	t.Helper()
	rules, err := filepath.Abs("alerts.yaml")
	must(t, err)
	targets := fmt.Sprintf("[%q, %q, %q]", nodes[0].Admin, nodes[1].Admin, nodes[2].Admin)
	config := regexp.MustCompile(`targets: .*`).ReplaceAllString(readFile(t, "prometheus.yaml"), "targets: "+targets)
	config = strings.NewReplacer("15s", "5s", "alerts.yaml", rules).Replace(config) + fmt.Sprintf(serviceMonitorJob, targets)
	address := testenv.FreeAddress(t)
	gatewaytest.StartProcess(t, "prometheus", exec.Command(gatewaytest.Tool(t, "prometheus"),
		"--config.file", tempFile(t, "prometheus.yaml", config), "--storage.tsdb.path", t.TempDir(), "--web.listen-address", address), nil)
	p := prometheus{t, "http://" + address}
	testwait.Eventually(t, "Prometheus is ready", func() bool {
		res, err := http.Get(p.url + "/-/ready")
		return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK
	})
	testwait.Eventually(t, "all nodes are scraped", func() bool { return len(p.query("sluice_ready == 1")) == len(jobs)*len(nodes) })
	return p
}

func (p prometheus) get(path string, data any) {
	p.t.Helper()
	status, body := request(p.t, http.DefaultClient, http.MethodGet, p.url+"/api/v1/"+path, "", "")
	if status != http.StatusOK {
		p.t.Fatalf("%s: got status %d: %s", path, status, body)
	}
	must(p.t, json.Unmarshal([]byte(body), &struct{ Data any }{data}))
}

// query returns the labels of the results that are numbers.
func (p prometheus) query(expr string) (series []map[string]string) {
	p.t.Helper()
	var data struct {
		Result []struct {
			Metric map[string]string
			Value  [2]any
		}
	}
	p.get("query?query="+url.QueryEscape(expr), &data)
	for _, r := range data.Result {
		if r.Value[1] != "NaN" {
			series = append(series, r.Metric)
		}
	}
	return series
}

var legendLabel = regexp.MustCompile(`\{\{(\w+)\}\}`)

// emptyQueries returns the dashboard's queries that have no result with the labels of their legend.
func (p prometheus) emptyQueries(d dashboard) (empty []string) {
	p.t.Helper()
	for job, namespace := range jobs {
		for _, panel := range d.Panels {
			for _, target := range panel.Targets {
				expr := fillVariables(target.Expr, job, namespace)
				series := p.query(expr)
				if len(series) == 0 || slices.ContainsFunc(legendLabel.FindAllStringSubmatch(target.LegendFormat, -1), func(m []string) bool { return series[0][m[1]] == "" }) {
					empty = append(empty, panel.Title+": "+expr)
				}
			}
		}
	}
	return empty
}

// checkVariables checks that each variable of the dashboard offers values.
func (p prometheus) checkVariables(d dashboard) {
	p.t.Helper()
	for _, v := range d.Templating.List {
		if v.Type != "query" {
			continue
		}
		m := regexp.MustCompile(`^label_values\((.*), (\w+)\)$`).FindStringSubmatch(v.Query)
		for job, namespace := range jobs {
			var values []string
			p.get("label/"+m[2]+"/values?match[]="+url.QueryEscape(fillVariables(m[1], job, namespace)), &values)
			if len(values) == 0 {
				p.t.Errorf("the variable %s has no values for the job %s", v.Name, job)
			}
		}
	}
}

// alerts returns the states of the active alerts by "JOB NAME [INSTANCE]", and the number
// of rules that have been evaluated. It fails the test if a rule or an annotation has an error.
func (p prometheus) alerts() (states map[string]string, evaluated int) {
	p.t.Helper()
	var data struct {
		Groups []struct {
			Rules []struct {
				Name, Health, LastError string
				Alerts                  []struct {
					State               string
					Labels, Annotations map[string]string
				}
			}
		}
	}
	p.get("rules", &data)
	states = map[string]string{}
	for _, group := range data.Groups {
		for _, r := range group.Rules {
			if r.LastError != "" {
				p.t.Fatalf("%s: %s", r.Name, r.LastError)
			}
			if r.Health == "ok" {
				evaluated++
			}
			for _, a := range r.Alerts {
				if summary := a.Annotations["summary"]; strings.Contains(summary, "<") || strings.Contains(summary, "  ") {
					p.t.Fatalf("%s: got the summary %q", r.Name, summary)
				}
				// Whatever else writes to this machine's disk can make this one pending.
				if r.Name != "SluiceRecordingDiskFilling" || a.State == "firing" {
					states[strings.TrimSpace(a.Labels["job"]+" "+r.Name+" "+a.Labels["instance"])] = a.State
				}
			}
		}
	}
	return states, evaluated
}

// waitForAlerts waits until all rules evaluate and exactly these alerts are active in each job.
func (p prometheus) waitForAlerts(names ...string) {
	p.t.Helper()
	var want, got []string
	for job := range jobs {
		for _, name := range names {
			want = append(want, job+" "+name)
		}
	}
	slices.Sort(want)
	rules := len(readRules(p.t))
	defer func() { p.t.Logf("active alerts: %q", got) }()
	testwait.Within(p.t, time.Minute, fmt.Sprintf("the active alerts are %q", want), func() bool {
		states, evaluated := p.alerts()
		got = slices.Sorted(maps.Keys(states))
		return evaluated == rules && slices.Equal(got, want)
	})
}

// startCluster runs three nodes with a certificate, TURN and a webhook whose first delivery
// fails. The client trusts them.
func startCluster(t *testing.T) (nodes []*gatewaytest.Binary, client *http.Client) {
	t.Helper()
	var called atomic.Bool
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !called.Swap(true) {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	t.Cleanup(receiver.Close)
	certificate, roots := newCertificate(t)
	addresses := []string{testenv.FreeAddress(t), testenv.FreeAddress(t), testenv.FreeAddress(t)}
	for i, address := range addresses {
		nodes = append(nodes, gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{
			"--node", fmt.Sprint("n", i+1), "--cluster", address, "--join", strings.Join(addresses, ","), "--bootstrap-expect", "3",
			"--relay", "always", "--turn", ":0", "--tls-cert", certificate, "--tls-key", certificate, "--record-min-free", "1MiB",
			"--webhook-url", receiver.URL, "--webhook-secret-file", webhookSecretFile(t),
		}}))
	}
	return nodes, &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
}

// TestE2EPrometheus has Prometheus scrape a cluster that serves media, and then loses its nodes.
func TestE2EPrometheus(t *testing.T) {
	nodes, client := startCluster(t)
	p, d := startPrometheus(t, nodes), readDashboard(t)
	testwait.Eventually(t, "all nodes know the leader", func() bool { return len(p.query("sluice_cluster_quorum == 1")) == len(jobs)*len(nodes) })

	way, video := gatewaytest.Way{HTTP: client}, gatewaytest.Codecs()[0]
	t.Run("healthy", func(t *testing.T) { // the clients end with it, before the nodes are killed
		p := prometheus{t, p.url}
		gatewaytest.PublishClips(t, nodes[0].URL+"/whip/demo", way, &recordingtest.Sender{Clip: recordingtest.FakeVideo("H264", recordingtest.Small)})
		testwait.Eventually(t, "a recording starts", func() bool {
			status, _ := request(t, client, http.MethodPost, nodes[0].URL+"/v1/rooms/demo/recordings", "", "")
			return status == http.StatusCreated
		})
		for _, n := range nodes {
			gatewaytest.ViewBy(t, n.URL, "demo", way, video)
			gatewaytest.ViewBy(t, n.URL, "demo", gatewaytest.RelayedBy(t, client, n.URL+"/whep/demo", "transport=udp"), video)
		}
		var empty []string
		defer func() { t.Logf("queries without data: %q", empty) }()
		testwait.Within(t, 2*time.Minute, "every query of the dashboard returns data", func() bool {
			// A rate needs events after the first scrape of its series.
			gatewaytest.ViewBy(t, nodes[0].URL, "demo", way, video).Close(t)
			offerOnly(t, client, nodes[0].URL+"/whep/absent", webrtc.RTPTransceiverDirectionRecvonly)
			offerOnly(t, client, nodes[0].URL+"/whep/demo", webrtc.RTPTransceiverDirectionRecvonly)
			empty = p.emptyQueries(d)
			return len(empty) == 0
		})
		for _, load := range []string{
			"sluice_rtp_out_bytes_total", "sluice_relay_bytes_total", "sluice_turn_bytes_total", `sluice_recordings_bytes{state="recording"}`, "sluice_webhook_sent_total",
		} {
			testwait.Eventually(t, load+" grows", func() bool { return len(p.query("delta("+load+"[1m]) > 0")) > 0 })
		}
		p.checkVariables(d)
		p.waitForAlerts()
	})

	var want []string
	for i, also := range []string{"SluiceMemberLost", "SluiceNoQuorum"} {
		must(t, nodes[i].Signal(syscall.SIGKILL))
		want = append(want, "SluiceNodeDown "+nodes[i].Admin, also)
		p.waitForAlerts(want...)
	}
	testwait.Within(t, 2*time.Minute, "SluiceNoQuorum fires", func() bool {
		states, _ := p.alerts()
		return states["sluice SluiceNoQuorum"] == "firing" && states["demo-sluice-nodes SluiceNoQuorum"] == "firing"
	})
}
