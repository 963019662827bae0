//go:build e2e && long && linux

package deploy_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// runningPods runs the pods of a release as processes, in place of a kubelet. Each has
// its own network namespace and root directory. A pod has the address of its Kubernetes
// node, so host ports need no translation.
type runningPods struct {
	*containers
	release   *release
	program   string
	pods      []object
	processes []*gatewaytest.Process
}

// client is the container from which the tests connect to the pods.
const client = "client"

// runPods starts the n pods of a release. For the client, host resolves to the first.
func (r *release) runPods(n int, host string) *runningPods {
	r.t.Helper()
	p := &runningPods{release: r, program: gatewaytest.Build(r.t), pods: r.awaitPods(n)}
	var names []string
	for _, pod := range p.pods {
		names = append(names, fmt.Sprint(pod.at("metadata.name")))
	}
	p.containers = newContainers(r.t, append(names, client)...)
	writeChartFile(r.t, filepath.Join("/etc/netns", p.spaces[client].Name, "hosts"), p.address(0)+" "+host+"\n")
	for i, name := range names {
		if p.pods[i].at("spec.automountServiceAccountToken") == true {
			p.forwardAPIServer(name)
		}
		p.processes = append(p.processes, p.start(i, name))
	}
	return p
}

// start runs the container of a pod as its user, with only its environment and volumes.
func (p *runningPods) start(i int, name string) *gatewaytest.Process {
	p.t.Helper()
	pod, root := p.pods[i], p.t.TempDir()
	writeChartFile(p.t, filepath.Join(root, "etc/hosts"), "127.0.0.1 localhost\n"+p.serviceRecords())
	// The test binary may be linked dynamically, so the root also has the libraries.
	script := []string{
		"set -e", "chmod 755 .", "cp " + p.program + " sluice",
		`for dir in lib lib64; do if [ -d /$dir ]; then mkdir $dir; mount --bind -o ro /$dir $dir; fi; done`,
		"mkdir proc", "mount -t proc proc proc",
	}
	for _, sysctl := range pod.list("spec.securityContext.sysctls") {
		script = append(script, fmt.Sprintf("%s -qw %s=%s", gatewaytest.Tool(p.t, "sysctl"), sysctl["name"], sysctl["value"]))
	}
	for _, mount := range pod.list("spec.containers[0].volumeMounts") {
		script = append(script, p.prepareVolume(pod, mount, root)...)
	}
	args := []string{"unshare", "--mount", "sh", "-c", strings.Join(append(script, `exec env -i "$@"`), "\n"), "sh"}
	args = append(args, p.environment(i)...)
	user := fmt.Sprintf("--userspec=%v:%v", pod.at("spec.securityContext.runAsUser"), pod.at("spec.securityContext.runAsGroup"))
	args = append(args, gatewaytest.Tool(p.t, "chroot"), user, ".", "/sluice")
	for _, arg := range pod.at("spec.containers[0].args").([]any) {
		args = append(args, fmt.Sprint(arg))
	}
	cmd := p.command(name, nil, args...)
	cmd.Dir = root
	return gatewaytest.StartProcess(p.t, name, cmd, nil)
}

// serviceRecords returns the DNS records of the headless Service as a hosts file.
func (p *runningPods) serviceRecords() string {
	var hosts strings.Builder
	for i, pod := range p.pods {
		service := fmt.Sprintf("%s.%s.svc.cluster.local", pod.at("spec.subdomain"), p.release.namespace)
		fmt.Fprintf(&hosts, "%s %s.%s %s\n", p.address(i), pod.at("spec.hostname"), service, service)
	}
	return hosts.String()
}

// prepareVolume writes the files of a volume under root, and returns the shell commands
// that complete it. A claim becomes an empty file system of the requested size.
func (p *runningPods) prepareVolume(pod, mount object, root string) []string {
	p.t.Helper()
	dir, group := fmt.Sprint(".", mount["mountPath"]), pod.at("spec.securityContext.fsGroup")
	for _, volume := range pod.list("spec.volumes") {
		if volume["name"] != mount["name"] {
			continue
		}
		if claim, ok := volume.at("persistentVolumeClaim.claimName").(string); ok {
			size := strings.TrimSuffix(fmt.Sprint(p.release.get("pvc", claim).at("spec.resources.requests.storage")), "i")
			return []string{"mkdir " + dir, fmt.Sprintf("mount -t tmpfs -o size=%s,mode=2775,gid=%v volume %s", size, group, dir)}
		}
		if volume["projected"] != nil { // the credentials of the service account
			writeChartFile(p.t, filepath.Join(root, dir, "token"), p.release.kubectl("create", "token", fmt.Sprint(pod.at("spec.serviceAccountName"))))
			return []string{fmt.Sprintf("cp %s %s/ca.crt", filepath.Join(p.release.plane.dir, "tls.crt"), dir)}
		}
		kind, name, mode := "secret", volume.at("secret.secretName"), volume.at("secret.defaultMode")
		if name == nil {
			kind, name, mode = "configmap", volume.at("configMap.name"), volume.at("configMap.defaultMode")
		}
		for key, text := range p.release.data(kind, name) {
			writeChartFile(p.t, filepath.Join(root, dir, key), text)
			if err := os.Chmod(filepath.Join(root, dir, key), os.FileMode(mode.(float64))); err != nil {
				p.t.Fatal(err)
			}
		}
	}
	return []string{fmt.Sprintf("chgrp -R %v %s", group, dir)}
}

var variableReference = regexp.MustCompile(`\$\(\w+\)`)

// environment resolves a container's envFrom and env. As in Kubernetes, a value can
// refer only to the variables before it.
func (p *runningPods) environment(i int) (list []string) {
	p.t.Helper()
	pod, values := p.pods[i], map[string]string{"KUBERNETES_SERVICE_HOST": "localhost", "KUBERNETES_SERVICE_PORT": "6443"}
	for _, source := range pod.list("spec.containers[0].envFrom") {
		maps.Copy(values, p.release.data("secret", source.at("secretRef.name")))
	}
	fields := map[any]any{
		"metadata.name": pod.at("metadata.name"), "spec.nodeName": fmt.Sprint("worker-", i), "status.podIP": p.address(i), "status.hostIP": p.address(i),
	}
	for _, variable := range pod.list("spec.containers[0].env") {
		value, ok := variable["value"]
		if !ok {
			value = fields[variable.at("valueFrom.fieldRef.fieldPath")]
		}
		values[fmt.Sprint(variable["name"])] = variableReference.ReplaceAllStringFunc(fmt.Sprint(value), func(reference string) string {
			if value, ok := values[strings.Trim(reference, "$()")]; ok {
				return value
			}
			return reference
		})
	}
	for name, value := range values {
		list = append(list, name+"="+value)
	}
	return list
}

// port returns the address of a named port of a pod.
func (p *runningPods) port(i int, name any) string {
	p.t.Helper()
	for _, port := range p.pods[i].list("spec.containers[0].ports") {
		if port["name"] == name {
			return fmt.Sprintf("%s:%v", p.address(i), port["containerPort"])
		}
	}
	p.t.Fatalf("the pod has no port %v", name)
	return ""
}

// probe reports whether a probe of a pod, such as readinessProbe, succeeds.
func (p *runningPods) probe(i int, name string) bool {
	p.t.Helper()
	if !p.processes[i].Running() {
		p.t.Fatalf("%s exited: %v", p.processes[i].Name, p.processes[i].Err())
	}
	get := "spec.containers[0]." + name + ".httpGet."
	response, err := p.spaces[client].Client().Get(fmt.Sprint("http://", p.port(i, p.pods[i].at(get+"port")), p.pods[i].at(get+"path")))
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode < 400
}
