//go:build e2e && long && linux

package deploy_test

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/sluicemedia/sluice/conformance"
)

func TestChartKeepsMachinesFromAutoscalers(t *testing.T) {
	const evict, disrupt = "cluster-autoscaler.kubernetes.io/safe-to-evict", "karpenter.sh/do-not-disrupt"
	for values, want := range map[string]string{"{}": "false true", `podAnnotations: {` + evict + `: "true"}`: "true true"} {
		annotations, _ := render(t, valuesFile(t, values))["StatefulSet sluice"].at("spec.template.metadata.annotations").(map[string]any)
		if got := fmt.Sprintf("%s %s", annotations[evict], annotations[disrupt]); got != want {
			t.Errorf("%s: got %s, want %s", values, got, want)
		}
	}
}

// testMachineAddedLater installs the chart, and only then registers the machine on which its pod runs.
func testMachineAddedLater(r *release) {
	const public = "203.0.113.77"
	t := r.t
	r.expectRefusal("media.externalIP excludes", "media.externalIP=true,media.addresses.worker-0="+public)
	r.deploy("replicas=1,media.externalIP=true")
	pods := r.runPods(1, "sluice."+r.namespace+".svc")

	machine := filepath.Join(t.TempDir(), "node.yaml")
	writeChartFile(t, machine, `
apiVersion: v1
kind: Node
metadata: {name: worker-0}
status:
  addresses:
    - {type: InternalIP, address: `+pods.address(0)+`}
    - {type: ExternalIP, address: `+public+`}
    - {type: ExternalIP, address: "2001:db8::77"}
`)
	r.kubectl("create", "--filename="+machine)
	defer r.kubectl("delete", "node", "worker-0")

	candidates := regexp.MustCompile(`a=candidate:\S+ \d \S+ \d+ (\S+) `).FindAllStringSubmatch(pods.connect(nil).publishOffer(), -1)
	if len(candidates) == 0 {
		t.Error("the answer has no candidate")
	}
	for _, c := range candidates {
		if c[1] != public {
			t.Errorf("got the candidate %s, want %s", c[1], public)
		}
	}
	for _, request := range []string{"list nodes", "patch nodes", "get secrets", "get pods"} {
		args := append([]string{"auth", "can-i", "--as=system:serviceaccount:" + r.namespace + ":sluice"}, strings.Fields(request)...)
		if got, _ := r.try("kubectl", args...); strings.TrimSpace(got) != "no" {
			t.Errorf("may the pod %s: got %q, want no", request, got)
		}
	}
}

// publishOffer returns the answer to an offer by WHIP.
func (a *podAPI) publishOffer() string {
	a.t.Helper()
	return a.release.must(outputOf(a.command(client, nil, "curl", "--silent", "--show-error", "--fail-with-body", "--noproxy", "*",
		"--header", "Authorization: Bearer "+a.token, "--header", "Content-Type: application/sdp", "--data-binary", conformance.PublishOffer(), a.url+"/whip/demo")))
}

// forwardAPIServer lets a pod reach the API server on its own loopback, in place of the Service kubernetes.
func (p *runningPods) forwardAPIServer(pod string) {
	p.t.Helper()
	const address = "127.0.0.1:6443"
	var l net.Listener
	if err := p.spaces[pod].Do(func() (err error) {
		l, err = net.Listen("tcp", address)
		return err
	}); err != nil {
		p.t.Fatal(err)
	}
	var copying sync.WaitGroup
	p.t.Cleanup(func() {
		_ = l.Close()
		copying.Wait()
	})
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // the pod reports a failure
		_ = to.Close()
	}
	copying.Go(func() {
		for inside, err := l.Accept(); err == nil; inside, err = l.Accept() {
			server, err := p.release.plane.network.Dial(p.t.Context(), "tcp", address)
			if err != nil {
				_ = inside.Close()
				continue
			}
			copying.Go(func() { pipe(inside, server) })
			copying.Go(func() { pipe(server, inside) })
		}
	})
}
