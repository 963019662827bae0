//go:build e2e && long && linux

package deploy_test

import (
	"bytes"
	"encoding/base64"
	"errors"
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
)

const chart = "helm/sluice"

// helm runs a Helm command that needs no Kubernetes cluster.
func helm(t *testing.T, args ...string) (string, error) {
	t.Helper()
	return outputOf(exec.CommandContext(t.Context(), kubernetesTool(t, "helm"), append(args, "--kube-version=1.30")...))
}

// outputOf runs cmd and returns its standard output. An error includes all its output.
func outputOf(cmd *exec.Cmd) (string, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s%s", err, stderr.String(), out)
	}
	return string(out), err
}

// valueFlags turns settings such as a=b into flags of Helm. Flags are left as they are.
func valueFlags(settings []string) (flags []string) {
	for _, s := range settings {
		if !strings.HasPrefix(s, "--") {
			s = "--set=" + s
		}
		flags = append(flags, s)
	}
	return flags
}

// valuesFile returns the flag for a values file. Unlike --set, a file gives the
// templates every number as a float.
func valuesFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "values.yaml")
	writeChartFile(t, file, text)
	return "--values=" + file
}

func writeChartFile(t *testing.T, file, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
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
			t.Errorf("%s is %v, want %v", path, got, value)
		}
	}
}

// render renders the chart with the settings and returns the manifests by "Kind name".
func render(t *testing.T, settings ...string) map[string]object {
	t.Helper()
	out, err := helm(t, append([]string{"template", "sluice", chart, "--namespace=media"}, valueFlags(settings)...)...)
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

// releasedValues sets every value of the first released chart, except those that need
// the Prometheus operator or exclude another.
const releasedValues = `
replicas: 3
bootstrapExpect: 3
image: {repository: registry.example.org/sluice, tag: "1.10", pullPolicy: Always}
imagePullSecrets: [{name: registry}]
url: https://media.example.org
nodeURL: https://$(POD_NAME).media.example.org
drainSeconds: 60
media: {expose: hostPort, port: 8200, addresses: {worker-1: 203.0.113.7, worker-2: 203.0.113.8}}
cluster: {port: 7000, domain: example.internal, caSecret: own}
secrets: {existing: own, files: {auth-key-file: jwt.pem}}
config: {trusted-proxies: [10.0.0.0/8, 172.16.0.0/12], max-rooms: 1000000, http: ":80"}
persistence: {size: 1024Mi, storageClass: fast}
service: {type: NodePort, port: 8000, annotations: {a: b}}
ingress: {enabled: true, className: nginx, annotations: {a: b}, host: media.example.org, tlsSecret: cert}
resources: {requests: {cpu: 2}}
networkPolicy: {enabled: true, metricsFrom: []}
podAnnotations: {a: b}
podLabels: {a: b}
priorityClassName: system-cluster-critical
nodeSelector: {a: b}
tolerations: [{operator: Exists}]
affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}}
`

// chartVariants holds values files that together use every value that does not need the
// Prometheus operator.
var chartVariants = map[string]string{
	"defaults":     "config: # with every key commented out",
	"released":     releasedValues,
	"external-ip":  "{media: {externalIP: true}}",
	"one-node":     "{replicas: 1, drainSeconds: 0, config: {turn: off}}",
	"host-network": "{media: {expose: hostNetwork}, open: true, tlsSecret: cert, turnTLS: {enabled: true}}",
	"shared-port":  "{tlsSecret: cert, turnTLS: {enabled: true, port: 443}, service: {port: 443}, nodeURL: 'https://$(POD_NAME).example.org'}",
	"protocols":    "{rtmp: {enabled: true}, srt: {enabled: true, port: 9000}, rtsp: {enabled: true, port: null}, config: {srt: ':1'}}",
	"extras": `
image: {tag: 20260101}
url: https://a.example.org
shutdownDelaySeconds: 20
trustedProxies: [10.244.0.0/16, "fd00::/8"]
service: {type: LoadBalancer, externalTrafficPolicy: Local}
ingress: {enabled: true, host: "*.example.org", tlsSecret: cert}
recordings: {dedicatedVolume: true, size: 20Gi, storageClass: slow}
extraEnv: [{name: SLUICE_ADVERTISE, value: $(POD_NAME).example.org}, {name: AWS_SHARED_CREDENTIALS_FILE, value: /aws/credentials}]
envFrom: [{secretRef: {name: s3}}]
extraVolumes: [{name: aws, secret: {secretName: aws}}]
extraVolumeMounts: [{name: aws, mountPath: /aws}]
serviceAccount: {create: true, annotations: {a: b}}
dashboard: {enabled: true}
`,
}

// TestChartSettingsAreValid checks each variant with the node's configuration parser.
func TestChartSettingsAreValid(t *testing.T) {
	for name, values := range chartVariants {
		t.Run(name, func(t *testing.T) {
			manifests := render(t, valuesFile(t, values))
			settings := nodeSettings(t, manifests)
			checkSettings(t, settings)
			seconds, err := strconv.Atoi(fmt.Sprint(manifests["StatefulSet sluice"].at("spec.template.spec.terminationGracePeriodSeconds")))
			if err != nil {
				t.Fatal(err)
			}
			checkGracePeriod(t, time.Duration(seconds)*time.Second, fmt.Sprint(settings["drain-deadline"]))
		})
	}
}

var inPod = strings.NewReplacer("$(POD_NAME)", "sluice-0", "$(POD_IP)", "10.1.0.7", "$(HOST_IP)", "10.0.0.7", "$(K8S_NODE)", "worker-1")

// nodeSettings returns the settings that a pod gets from its environment and its file.
func nodeSettings(t *testing.T, manifests map[string]object) object {
	t.Helper()
	environment := map[string]string{}
	for _, e := range manifests["StatefulSet sluice"].list("spec.template.spec.containers[0].env") {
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
	return settings
}

func TestPods(t *testing.T) {
	manifests := render(t)
	set := manifests["StatefulSet sluice"]
	set.expect(t, map[string]any{
		"spec.replicas": 3, "spec.podManagementPolicy": "Parallel", "spec.serviceName": "sluice-nodes",
		"spec.updateStrategy.type": "RollingUpdate", "spec.volumeClaimTemplates[0].metadata.name": "data",
	})
	pod := object{"spec": set.at("spec.template.spec")}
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

func TestChartStreamPorts(t *testing.T) {
	if got := render(t)["Service sluice"].list("spec.ports"); len(got) != 1 {
		t.Errorf("got the ports %v by default, want only HTTP", got)
	}
	manifests := render(t, valuesFile(t, chartVariants["protocols"]))
	nodeSettings(t, manifests).expect(t, map[string]any{"rtmp": ":1935", "srt": ":9000", "rtsp": ":8554"})
	manifests["Service sluice"].list("spec.ports")[3].expect(t, map[string]any{"port": 9000, "targetPort": "srt", "protocol": "UDP"})
	manifests["NetworkPolicy sluice"].list("spec.ingress[0].ports")[5].expect(t, map[string]any{"port": "srt", "protocol": "UDP"})
	manifests["StatefulSet sluice"].list("spec.template.spec.containers[0].ports")[7].expect(t, map[string]any{"name": "srt", "containerPort": 9000, "protocol": "UDP"})
	for _, port := range []string{"8080", "1935"} {
		_, err := helm(t, "template", chart, "--set=rtmp.enabled=true,rtsp.enabled=true,rtsp.port="+port)
		if want := "already use port " + port; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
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
