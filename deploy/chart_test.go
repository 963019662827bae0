//go:build e2e && chart && linux

package deploy_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

const chart = "helm/sluice"

func helm(t *testing.T, args ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), gatewaytest.Tool(t, "helm"), append(args, "--kube-version=1.30")...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s%s", err, stderr.String(), out)
	}
	return string(out), err
}

func (o object) list(path string) (list []object) {
	items, _ := o.at(path).([]any)
	for _, item := range items {
		m, _ := item.(map[string]any)
		list = append(list, m)
	}
	return list
}

// expect checks the values at the given paths of a manifest.
func (o object) expect(t *testing.T, want map[string]any) {
	t.Helper()
	for path, value := range want {
		if got := o.at(path); fmt.Sprint(got) != fmt.Sprint(value) {
			t.Errorf("%v: %s is %v, want %v", o["kind"], path, got, value)
		}
	}
}

// render renders the chart with the settings and returns the manifests by "Kind name".
func render(t *testing.T, settings ...string) map[string]object {
	t.Helper()
	args := []string{"template", "sluice", chart, "--namespace=media"}
	for _, s := range settings {
		args = append(args, "--set="+s)
	}
	out, err := helm(t, args...)
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]object{}
	for text := range strings.SplitSeq(out, "\n---\n") {
		var o object
		if err := yaml.Unmarshal([]byte(text), &o); err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		if len(o) > 0 {
			found[fmt.Sprint(o["kind"], " ", o.at("metadata.name"))] = o
		}
	}
	return found
}

func TestChartIsLinted(t *testing.T) {
	if _, err := helm(t, "lint", "--strict", chart); err != nil {
		t.Error(err)
	}
}

// TestManifests validates every variant of the chart against the Kubernetes schemas,
// and its settings with the node's configuration parser.
func TestManifests(t *testing.T) {
	known := readSchemas(t)
	for name, settings := range map[string][]string{
		"defaults":     nil,
		"one node":     {"replicas=1", "bootstrapExpect=1"},
		"host network": {"media.expose=hostNetwork", "open=true"},
		"pod network":  {"media.expose=podIP", "cluster.caSecret=own", "secrets.existing=own", "persistence.storageClass=fast"},
		"everything": {
			"url=https://media.example.org", "nodeURL=https://$(POD_NAME).media.example.org", "drainSeconds=60", "ingress.enabled=true",
			"ingress.host=media.example.org", "ingress.tlsSecret=cert", "ingress.className=nginx", "ingress.annotations.a=b",
			"serviceMonitor.enabled=true", "serviceMonitor.labels.a=b", "service.annotations.a=b", "podAnnotations.a=b", "podLabels.a=b",
			"media.addresses.worker-1=203.0.113.7", "media.addresses.worker-2=203.0.113.8", "config.trusted-proxies={10.0.0.0/8,172.16.0.0/12}",
			"config.max-rooms=1000000", "imagePullSecrets[0].name=registry", "priorityClassName=high", "nodeSelector.a=b",
			"tolerations[0].operator=Exists", "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[0].matchExpressions[0].key=a",
			"affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[0].matchExpressions[0].operator=Exists",
		},
	} {
		t.Run(name, func(t *testing.T) {
			manifests := render(t, settings...)
			for what, o := range manifests {
				if what == "ServiceMonitor sluice" {
					continue // a custom resource, without a built-in schema
				}
				for _, fault := range known.validate(o) {
					t.Errorf("%s: %s", what, fault)
				}
			}
			checkPods(t, manifests)
		})
	}
}

var inPod = strings.NewReplacer("$(POD_NAME)", "sluice-0", "$(POD_IP)", "10.1.0.7", "$(HOST_IP)", "10.0.0.7", "$(K8S_NODE)", "worker-1")

// checkPods validates a pod's settings and its termination grace period.
func checkPods(t *testing.T, manifests map[string]object) {
	t.Helper()
	set := manifests["StatefulSet sluice"]
	pod := object{"spec": set.at("spec.template.spec")}
	environment := map[string]string{}
	for _, e := range pod.list("spec.containers[0].env") {
		if value, ok := e["value"].(string); ok {
			environment[fmt.Sprint(e["name"])] = inPod.Replace(value)
		}
	}
	file := filepath.Base(environment["SLUICE_CONFIG"])
	text, _ := manifests["ConfigMap sluice"].at("data").(map[string]any)[file].(string)
	settings := map[string]any{}
	if err := yaml.Unmarshal([]byte(text), &settings); err != nil || len(settings) == 0 {
		t.Fatalf("the pod reads %s: %v, %v", file, settings, err)
	}
	for variable, value := range environment {
		if name, ok := settingOf(variable); ok && name != "config" {
			if settings[name] != nil {
				t.Errorf("%s is set in both the environment and the file", name)
			}
			settings[name] = value
		}
	}
	checkSettings(t, settings)
	seconds, err := strconv.Atoi(fmt.Sprint(pod.at("spec.terminationGracePeriodSeconds")))
	if err != nil {
		t.Fatal(err)
	}
	checkGracePeriod(t, time.Duration(seconds)*time.Second, fmt.Sprint(settings["drain-deadline"]))
}

func TestPods(t *testing.T) {
	manifests := render(t)
	set := manifests["StatefulSet sluice"]
	set.expect(t, map[string]any{
		"spec.replicas": 3, "spec.podManagementPolicy": "Parallel", "spec.serviceName": "sluice-nodes",
		"spec.updateStrategy.type": "RollingUpdate", "spec.volumeClaimTemplates[0].metadata.name": "data",
	})
	pod := object{"spec": set.at("spec.template.spec"), "kind": "Pod"}
	pod.expect(t, map[string]any{
		"spec.terminationGracePeriodSeconds": 330, "spec.hostNetwork": nil, "spec.automountServiceAccountToken": false,
		"spec.securityContext.runAsNonRoot": true, "spec.securityContext.seccompProfile.type": "RuntimeDefault",
		"spec.containers[0].securityContext.allowPrivilegeEscalation": false, "spec.containers[0].securityContext.readOnlyRootFilesystem": true,
		"spec.containers[0].securityContext.capabilities.drop": "[ALL]",
		"spec.containers[0].startupProbe.httpGet.path":         "/startupz", "spec.containers[0].startupProbe.httpGet.port": "admin",
		"spec.containers[0].livenessProbe.httpGet.path": "/healthz", "spec.containers[0].livenessProbe.httpGet.port": "admin",
		"spec.containers[0].readinessProbe.httpGet.path": "/readyz", "spec.containers[0].readinessProbe.httpGet.port": "admin",
		"spec.containers[0].ports[3].hostPort": 8189, "spec.containers[0].ports[3].protocol": "UDP", "spec.containers[0].resources.limits.cpu": nil,
	})
	if pod.at("spec.containers[0].resources.requests.memory") == nil {
		t.Error("the pod has no memory request")
	}
	manifests["Service sluice-nodes"].expect(t, map[string]any{
		"spec.clusterIP": "None", "spec.publishNotReadyAddresses": true, "spec.ports[0].port": 7443,
	})
	manifests["Service sluice"].expect(t, map[string]any{"spec.clusterIP": nil, "spec.ports[0].port": 80, "spec.ports[0].targetPort": "http"})
	manifests["PodDisruptionBudget sluice"].expect(t, map[string]any{"spec.maxUnavailable": 1})
	labels := set.at("spec.template.metadata.labels").(map[string]any)
	for what, path := range map[string]string{
		"StatefulSet sluice": "spec.selector.matchLabels", "Service sluice": "spec.selector", "Service sluice-nodes": "spec.selector",
		"PodDisruptionBudget sluice": "spec.selector.matchLabels", "NetworkPolicy sluice": "spec.podSelector.matchLabels",
	} {
		selector, _ := manifests[what].at(path).(map[string]any)
		if len(selector) == 0 {
			t.Errorf("%s selects everything", what)
		}
		for name, value := range selector {
			if labels[name] != value {
				t.Errorf("%s selects %s=%v, pods have %v", what, name, value, labels[name])
			}
		}
	}
	for _, rule := range manifests["NetworkPolicy sluice"].list("spec.ingress") {
		for _, port := range rule.list("ports") {
			if open := rule["from"] == nil; open != (port["port"] == "http" || port["port"] == "media" || port["port"] == "media-tcp") {
				t.Errorf("port %v: open to all sources: %t", port["port"], open)
			}
		}
	}
}

// TestMediaAddresses checks that the advertised address matches how the media port is
// exposed.
func TestMediaAddresses(t *testing.T) {
	for expose, want := range map[string]map[string]any{
		"hostPort":    {"SLUICE_ADVERTISE": "$(HOST_IP)", "SLUICE_ADMIN": ":9090", "hostNetwork": nil, "hostPort": 8189},
		"hostNetwork": {"SLUICE_ADVERTISE": "$(HOST_IP)", "SLUICE_ADMIN": "127.0.0.1:9090", "hostNetwork": true, "hostPort": nil},
		"podIP":       {"SLUICE_ADVERTISE": "$(POD_IP)", "SLUICE_ADMIN": ":9090", "hostNetwork": nil, "hostPort": nil},
	} {
		pod := object{"spec": render(t, "media.expose="+expose)["StatefulSet sluice"].at("spec.template.spec")}
		got := map[string]any{"hostNetwork": pod.at("spec.hostNetwork"), "hostPort": pod.at("spec.containers[0].ports[3].hostPort")}
		for _, e := range pod.list("spec.containers[0].env") {
			got[fmt.Sprint(e["name"])] = e["value"]
		}
		for name, value := range want {
			if fmt.Sprint(got[name]) != fmt.Sprint(value) {
				t.Errorf("%s: %s is %v, want %v", expose, name, got[name], value)
			}
		}
	}
}

// TestGeneratedSecrets checks that the token and the CA that the chart generates are
// usable.
func TestGeneratedSecrets(t *testing.T) {
	manifests := render(t)
	text := func(secret, key string) []byte {
		data, _ := manifests["Secret "+secret].at("data").(map[string]any)[key].(string)
		decoded, err := base64.StdEncoding.DecodeString(data)
		if err != nil || len(decoded) == 0 {
			t.Fatalf("%s of %s: %q, %v", key, secret, data, err)
		}
		return decoded
	}
	tokens := text("sluice-tokens", "tokens")
	if _, err := auth.ParseTokens(bytes.NewReader(tokens)); err != nil {
		t.Error(err)
	}
	if !regexp.MustCompile(`^[A-Za-z0-9]{32} \* publish,subscribe,record,moderate,admin\n$`).Match(tokens) {
		t.Errorf("got a token file of %d bytes, want a random 32-character token with all grants", len(tokens))
	}
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, text("sluice-ca", "ca.pem"), 0o600); err != nil {
		t.Fatal(err)
	}
	id, err := link.LoadIdentity(link.IdentityConfig{Node: "sluice-0", CA: file})
	if err != nil || id.Cluster() != "sluice" {
		t.Errorf("a node cannot get a certificate from the chart's CA: %v", err)
	}
}

// TestChartRejectsInvalidValues checks that invalid values fail before anything is
// installed.
func TestChartRejectsInvalidValues(t *testing.T) {
	for _, settings := range []string{
		"replicas=6,bootstrapExpect=3", "replicas=1,bootstrapExpect=3", "bootstrapExpect=2", "media.expose=nodePort", "drainSeconds=5m", "replcas=3",
		"ingress.enabled=true",
	} {
		if out, err := helm(t, "template", "sluice", chart, "--set="+settings); err == nil {
			t.Errorf("%s was accepted: rendered %d bytes", settings, len(out))
		}
	}
}

func TestChartMemberProof(t *testing.T) {
	for setting, want := range map[string]any{"open=false": "token", "open=true": nil, "config.member-proof=name": nil} {
		var got any
		for _, variable := range render(t, setting)["StatefulSet sluice"].list("spec.template.spec.containers[0].env") {
			if variable["name"] == "SLUICE_MEMBER_PROOF" {
				got = variable["value"]
			}
		}
		if got != want {
			t.Errorf("%s: got %v, want %v", setting, got, want)
		}
	}
}
