//go:build e2e && long && linux

package deploy_test

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
)

func TestChartDerivesSettings(t *testing.T) {
	const webhook = "config.webhook-url=https://example.org/hook,secrets.files.webhook-secret-file=hook"
	for values, want := range map[string]map[string]any{
		"open=false":               {"record-min-free": "256MiB", "bootstrap-expect": 3, "shutdown-delay": "5s"},
		"open=true":                {"auth-token-file": nil},
		"config.member-proof=name": {"member-proof": "name"},

		"replicas=1":                   {"bootstrap-expect": 1},
		"replicas=4":                   {"bootstrap-expect": 3},
		"replicas=5":                   {"bootstrap-expect": 3},
		"replicas=6":                   {"bootstrap-expect": 5},
		"replicas=9":                   {"bootstrap-expect": 5},
		"replicas=5,bootstrapExpect=5": {"bootstrap-expect": 5},

		"persistence.size=1.5Gi":          {"record-min-free": "384MiB", "analytics-keep-size": "192MiB", "kafka-outbox-size": "96MiB", "analytics-store-backlog": "96MiB"},
		"persistence.size=500M":           {"record-min-free": "119MiB"},
		"persistence.size=1Ti":            {"record-min-free": "2048MiB", "analytics-keep-size": "1024MiB", "kafka-outbox-size": "256MiB", "analytics-store-backlog": "256MiB"},
		"config.analytics-keep-size=2GiB": {"analytics-keep-size": "2GiB"},
		"config.kafka-outbox-size=1GiB":   {"kafka-outbox-size": "1GiB", "analytics-store-backlog": "64MiB"},
		"config.record-min-free=0":        {"record-min-free": 0},
		"config.record-dir=/data/films":   {"record-min-free": "256MiB"},
		"config.record-dir=/database":     {"record-min-free": nil},
		"recordings.dedicatedVolume=true": {"record-min-free": "2048MiB", "record-dir": "/recordings/sluice", "dvr-dir": "/recordings/dvr"},

		"recordings.dedicatedVolume=true,config.dvr-dir=/past": {"dvr-dir": "/past"},

		"shutdownDelaySeconds=0":   {"shutdown-delay": "0s"},
		"drainSeconds=2":           {"shutdown-delay": "2s"},
		"config.drain-deadline=3s": {"shutdown-delay": "3s", "drain-deadline": "3s"},

		"config.turn=off":                      {"turn": "off"},
		"config.turn=false":                    {"turn": "off"},
		"config.turn=:3478":                    {"turn": "[10.1.0.7]:8189"},
		"tlsSecret=cert,turnTLS.enabled=true":  {"turn-tls": ":5349", "http": ":8080", "url": "https://sluice.media.svc:80"},
		"trustedProxies={10.0.0.0/8}":          {"trusted-proxies": "[10.0.0.0/8]"},
		"media.addresses.worker-1=203.0.113.7": {"advertise": "203.0.113.7"},

		"open=true,secrets.files.auth-key-file=jwt," + webhook:                        {"auth-key-file": nil, "webhook-secret-file": "/etc/sluice/secrets/hook"},
		"extraEnv[0].name=SLUICE_ADVERTISE,extraEnv[0].value=$(POD_NAME).example.org": {"advertise": "sluice-0.example.org"},
	} {
		t.Run(values, func(t *testing.T) {
			settings := nodeSettings(t, render(t, values))
			settings.expect(t, want)
			checkSettings(t, settings)
		})
	}
}

func TestChartValuesReachManifests(t *testing.T) {
	const (
		set, pod, container = "StatefulSet sluice", "spec.template.spec.", "spec.template.spec.containers[0]."
		turnTLS             = "{tlsSecret: cert, turnTLS: {enabled: true}}"
	)
	for _, c := range []struct {
		values, manifest string
		want             map[string]any
	}{
		{"config: {drain-deadline: 15m}", set, map[string]any{pod + "terminationGracePeriodSeconds": 930}},
		{"serviceAccount: {name: own}", set, map[string]any{pod + "serviceAccountName": "own"}},
		{"{open: true, secrets: {existing: own}}", set, map[string]any{pod + "volumes[2]": nil}},
		{"{open: true, secrets: {existing: own, files: {ice-servers-file: ice}}}", set, map[string]any{pod + "volumes[2].secret.secretName": "own"}},
		{chartVariants["extras"], set, map[string]any{
			container + "image": "sluice:20260101", container + "envFrom[0].secretRef.name": "s3", pod + "serviceAccountName": "sluice",
			container + "volumeMounts[5].mountPath": "/aws", pod + "volumes[3].name": "aws",
			"spec.volumeClaimTemplates[1].spec.resources.requests.storage": "20Gi", "spec.volumeClaimTemplates[1].spec.storageClassName": "slow",
		}},
		{chartVariants["extras"], "Service sluice", map[string]any{"spec.externalTrafficPolicy": "Local"}},
		{chartVariants["extras"], "Ingress sluice", map[string]any{"spec.rules[0].host": "*.example.org", "spec.tls[0].hosts[0]": "*.example.org"}},
		{turnTLS, set, map[string]any{container + "ports[5].containerPort": 5349, container + "ports[5].hostPort": nil}},
		{turnTLS, "Service sluice", map[string]any{"spec.ports[1].port": 5349, "spec.ports[1].targetPort": "turn-tls"}},
		{turnTLS, "NetworkPolicy sluice", map[string]any{"spec.ingress[0].ports[3].port": "turn-tls"}},
		{"{tlsSecret: cert, turnTLS: {enabled: true}, nodeURL: 'https://$(POD_NAME)'}", set, map[string]any{container + "ports[5].hostPort": 5349}},
		{chartVariants["shared-port"], set, map[string]any{container + "ports[0].hostPort": 443, container + "ports[5]": nil}},
		{"serviceMonitor: {enabled: true, labels: {a: b}}", "ServiceMonitor sluice", map[string]any{"spec.endpoints[0].honorLabels": true, "metadata.labels.a": "b"}},
	} {
		render(t, valuesFile(t, c.values))[c.manifest].expect(t, c.want)
	}
}

// TestChartRestartsPods checks which changes alter the pod template.
func TestChartRestartsPods(t *testing.T) {
	const base = "media.addresses.worker-1=203.0.113.7"
	before := render(t, base)["StatefulSet sluice"].at("spec.template")
	for change, want := range map[string]bool{"media.addresses.worker-1=203.0.113.8": true, "config.max-rooms=7": true, "replicas=5": false} {
		after := render(t, base, change)["StatefulSet sluice"].at("spec.template")
		if got := !reflect.DeepEqual(before, after); got != want {
			t.Errorf("%s restarts the pods: got %t, want %t", change, got, want)
		}
	}
}

func TestChartIncludesMonitoringFiles(t *testing.T) {
	read := func(name string) []byte {
		text, err := os.ReadFile(chart + "/files/" + name)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	manifests := render(t, "prometheusRule.enabled=true,prometheusRule.labels.a=b,dashboard.enabled=true")
	var rules map[string]any
	if err := yaml.Unmarshal(read("alerts.yaml"), &rules); err != nil || rules["groups"] == nil {
		t.Fatalf("alerts.yaml has no groups: %v", err)
	}
	manifests["PrometheusRule sluice"].expect(t, map[string]any{"spec": rules, "metadata.labels.a": "b"})
	manifests["ConfigMap sluice-dashboard"].expect(t, map[string]any{
		"data": map[string]any{"sluice.json": string(read("dashboard.json"))}, "metadata.labels.grafana_dashboard": "1",
	})
}

// TestChartRejectsInvalidValues checks that invalid values fail before anything is
// installed, with an error that names the cause.
func TestChartRejectsInvalidValues(t *testing.T) {
	const turnTLS = "tlsSecret=cert,turnTLS.enabled=true,"
	for values, want := range map[string]string{
		"replicas=6,bootstrapExpect=3":        "more than half",
		"replicas=1,bootstrapExpect=3":        "more than replicas",
		"replicas=2":                          "install with replicas=1, then upgrade to 2",
		"replicas=10":                         "install with replicas=5, then upgrade to 10",
		"bootstrapExpect=2":                   "bootstrapExpect",
		"media.expose=nodePort":               "expose",
		"drainSeconds=5m":                     "drainSeconds",
		"config.drain-deadline=soon":          "set drainSeconds",
		"autoscaling.enabled=true,replicas=1": "at least 3",
		"autoscaling.maxReplicas=101":         "maxReplicas",
		"autoscaling.targetCPU=50%":           "targetCPU",
		"replcas=3":                           "replcas",
		"persistence.size=1GB":                "size",
		"trustedProxies={ingress}":            "trustedProxies",
		"ingress.enabled=true":                "ingress.host",
		"turnTLS.enabled=true":                "set tlsSecret",

		"ingress.enabled=true,ingress.host=*.example.org":     "set url",
		turnTLS + "turnTLS.port=8189":                         "already use port 8189",
		turnTLS + "turnTLS.port=443,media.expose=hostNetwork": "below 1024",
	} {
		if _, err := helm(t, "template", "sluice", chart, "--set="+values); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got the error %v, want one with %q", values, err, want)
		}
	}
}
