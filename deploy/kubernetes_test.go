//go:build e2e && long && linux

package deploy_test

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const controlPlaneTimeout = 3 * time.Minute

// errorLine matches the errors in the logs of Kubernetes and etcd.
var errorLine = regexp.MustCompile(`^([EF]\d{4} |Error|\{"level")`)

func kubernetesTool(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(filepath.Join(gatewaytest.Tools(t), "kubernetes", "bin", name))
	if err != nil {
		t.Fatalf("%s is not installed: run scripts/deps chart", name)
	}
	return path
}

// controlPlane is etcd, kube-apiserver and the controllers that create a StatefulSet's
// pods and claims. They run in a network namespace that has only loopback. There is no
// scheduler or kubelet, so pods stay pending.
type controlPlane struct {
	network *gatewaytest.Namespace
	dir     string
}

func startControlPlane(t *testing.T) *controlPlane {
	t.Helper()
	c := &controlPlane{network: gatewaytest.NewLab(t).Namespace("kubernetes"), dir: t.TempDir()}
	file := func(name string) string { return filepath.Join(c.dir, name) }
	start := func(name string, args ...string) *gatewaytest.Process {
		return gatewaytest.StartProcess(t, name, c.command(t, name, args...), errorLine.MatchString)
	}
	token := rand.Text()
	certificate, key := newCertificate(t, "localhost")
	writeChartFile(t, file("tls.crt"), certificate)
	writeChartFile(t, file("tls.key"), key)
	writeChartFile(t, file("tokens.csv"), token+",admin,admin,system:masters\n")
	writeChartFile(t, file("kubeconfig"), `
current-context: test
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", tls-server-name: localhost, certificate-authority: tls.crt}}]
users: [{name: test, user: {token: `+token+`}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
`)
	const etcd = "http://127.0.0.1:2379"
	start("etcd", "--data-dir="+file("etcd"), "--listen-client-urls="+etcd, "--advertise-client-urls="+etcd,
		"--listen-peer-urls=http://127.0.0.1:2380", "--logger=zap", "--log-level=error")
	server := start("kube-apiserver", "--etcd-servers="+etcd, "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
		"--endpoint-reconciler-type=none", "--authorization-mode=RBAC", "--service-cluster-ip-range=10.96.0.0/16",
		"--tls-cert-file="+file("tls.crt"), "--tls-private-key-file="+file("tls.key"), "--token-auth-file="+file("tokens.csv"),
		"--service-account-issuer=https://localhost", "--service-account-key-file="+file("tls.key"), "--service-account-signing-key-file="+file("tls.key"))
	testwait.Within(t, controlPlaneTimeout, "kube-apiserver is ready", func() bool {
		if !server.Running() {
			t.Fatalf("kube-apiserver exited: %v", server.Err())
		}
		return c.command(t, "kubectl", "get", "--raw=/readyz").Run() == nil
	})
	start("kube-controller-manager", "--kubeconfig="+file("kubeconfig"), "--secure-port=0", "--leader-elect=false",
		"--controllers=statefulset-controller,serviceaccount-controller,garbage-collector-controller")
	return c
}

// newCertificate returns a self-signed certificate and its key, as PEM.
func newCertificate(t *testing.T, name string) (certificate, key string) {
	t.Helper()
	out, err := outputOf(exec.CommandContext(t.Context(), gatewaytest.Tool(t, "openssl"), "req", "-x509", "-newkey", "rsa:2048",
		"-noenc", "-keyout", "-", "-subj", "/CN="+name, "-addext", "subjectAltName=DNS:"+name))
	i := strings.Index(out, "-----BEGIN CERTIFICATE")
	if err != nil || i < 0 {
		t.Fatalf("openssl made no certificate: %v", err)
	}
	return out[i:], out[:i]
}

// command returns a command that sees neither the user's clusters nor a proxy.
func (c *controlPlane) command(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := c.network.Command(t.Context(), kubernetesTool(t, name), args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + c.dir, "KUBECONFIG=" + filepath.Join(c.dir, "kubeconfig")}
	return cmd
}

// release is the Helm release sluice in a Kubernetes namespace of its own.
type release struct {
	t         *testing.T
	plane     *controlPlane
	namespace string
}

// newRelease creates the namespace for a release, but does not install it.
func (c *controlPlane) newRelease(t *testing.T) *release {
	t.Helper()
	r := &release{t: t, plane: c, namespace: "test-" + strings.ToLower(rand.Text()[:8])}
	r.kubectl("create", "namespace", r.namespace)
	return r
}

// try runs helm or kubectl in the release's namespace.
func (r *release) try(tool string, args ...string) (string, error) {
	r.t.Helper()
	return outputOf(r.plane.command(r.t, tool, append(args, "--namespace="+r.namespace)...))
}

func (r *release) must(out string, err error) string {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
	return out
}

func (r *release) kubectl(args ...string) string {
	r.t.Helper()
	return r.must(r.try("kubectl", args...))
}

// tryDeploy installs or upgrades the release from a chart directory, and returns the
// notes.
func (r *release) tryDeploy(from string, settings ...string) (string, error) {
	r.t.Helper()
	return r.try("helm", append([]string{"upgrade", "--install", "sluice", from}, valueFlags(settings)...)...)
}

// deploy is tryDeploy for this tree's chart. It fails the test on an error.
func (r *release) deploy(settings ...string) string {
	r.t.Helper()
	return r.must(r.tryDeploy(chart, settings...))
}

// expectRefusal checks that deploying fails with an error that contains want.
func (r *release) expectRefusal(want string, settings ...string) {
	r.t.Helper()
	if _, err := r.tryDeploy(chart, settings...); !strings.Contains(fmt.Sprint(err), want) {
		r.t.Fatalf("%q: got the error %v, want one with %q", settings, err, want)
	}
}

func (r *release) get(args ...string) (o object) {
	r.t.Helper()
	if err := json.Unmarshal([]byte(r.kubectl(append([]string{"get", "--output=json"}, args...)...)), &o); err != nil {
		r.t.Fatal(err)
	}
	return o
}

// data returns the decoded content of a ConfigMap or a Secret.
func (r *release) data(kind string, name any) map[string]string {
	r.t.Helper()
	values, _ := r.get(kind, fmt.Sprint(name))["data"].(map[string]any)
	data := map[string]string{}
	for key, value := range values {
		data[key] = fmt.Sprint(value)
		if kind == "secret" {
			decoded, err := base64.StdEncoding.DecodeString(data[key])
			data[key] = r.must(string(decoded), err)
		}
	}
	return data
}

// awaitPods waits until the StatefulSet owns exactly n pods, and returns them in order.
func (r *release) awaitPods(n int) (pods []object) {
	r.t.Helper()
	testwait.Within(r.t, controlPlaneTimeout, fmt.Sprintf("the StatefulSet has %d pods", n), func() bool {
		pods = r.get("pods").list("items")
		for _, pod := range pods {
			if pod.at("metadata.ownerReferences[0]") == nil {
				return false
			}
		}
		return len(pods) == n
	})
	return pods
}
