//go:build e2e && long && linux

package deploy_test

import (
	"crypto/x509"
	"encoding/json"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// imageSettings is the config object of an image.
type imageSettings struct {
	User, WorkingDir, StopSignal string
	Env, Entrypoint              []string
	Volumes, ExposedPorts        map[string]struct{}
	Labels                       map[string]string
	Healthcheck                  struct {
		Test                           []string
		Interval, Timeout, StartPeriod time.Duration
	}
}

// testImageArchive reads the image with skopeo and umoci, and runs its entry point and
// health check in its root directory, as its user.
func testImageArchive(t *testing.T, d distFiles) {
	t.Helper()
	dir, source := t.TempDir(), "oci-archive:"+filepath.Join(d.dir, d.image)+":"+d.version
	skopeo := gatewaytest.Tool(t, "skopeo")
	var image struct{ Config imageSettings }
	if err := json.Unmarshal([]byte(runScript(t, dir, `"$1" inspect --config --raw "$2"`, skopeo, source)), &image); err != nil {
		t.Fatal(err)
	}
	config := image.Config
	checkLikeDockerfile(t, config, d.version)

	runScript(t, dir, `"$1" --insecure-policy copy "$2" oci:layout:test; "$3" unpack --image layout:test bundle`, skopeo, source, gatewaytest.Tool(t, "umoci"))
	root := filepath.Join(dir, "bundle", "rootfs")
	certificates := runScript(t, root, "cat etc/ssl/certs/ca-certificates.crt")
	if n := strings.Count(certificates, "BEGIN CERTIFICATE"); n < 50 || !x509.NewCertPool().AppendCertsFromPEM([]byte(certificates)) {
		t.Errorf("got %d root certificates, want at least 50 that parse", n)
	}

	ns := newHostNamespace(t)
	inImage := func(args ...string) *exec.Cmd {
		uid, gid, _ := strings.Cut(config.User, ":")
		enter := []string{"--root", root, "--wd", config.WorkingDir, "--setuid", uid, "--setgid", gid}
		cmd := ns.Command(t.Context(), gatewaytest.Tool(t, "unshare"), append(enter, args...)...)
		cmd.Env = append(slices.Clone(config.Env), "SLUICE_OPEN=true")
		return cmd
	}
	checkContains(t, "the version", mustOutput(t, inImage("sluice", "--version")), d.version)
	isHealthy := func() bool { return inImage(config.Healthcheck.Test[1:]...).Run() == nil }
	if isHealthy() {
		t.Error("the health check passes without a node")
	}
	node := gatewaytest.StartProcess(t, "sluice", inImage(config.Entrypoint...), nil)
	gatewaytest.Eventually(t, "a passing health check", isHealthy)
	if got := runScript(t, root, "stat -c %u data/node-id"); got != "65532" {
		t.Errorf("got data of user %s, want 65532", got)
	}
	publishAndPlay(t, ns, "http://127.0.0.1:8080", "")
	if err := node.Stop(syscall.SIGTERM, testwait.HangGuard); err != nil {
		t.Error(err)
	}
}

// checkLikeDockerfile checks that the Dockerfile's default stage has the same settings.
func checkLikeDockerfile(t *testing.T, c imageSettings, version string) {
	t.Helper()
	list := func(words []string) string { return `["` + strings.Join(words, `", "`) + `"]` }
	h := c.Healthcheck
	got := map[string][]string{
		"USER": {c.User}, "WORKDIR": {c.WorkingDir}, "STOPSIGNAL": {c.StopSignal}, "ENV": c.Env, "ENTRYPOINT": {list(c.Entrypoint)},
		"VOLUME": slices.Collect(maps.Keys(c.Volumes)), "EXPOSE": slices.Collect(maps.Keys(c.ExposedPorts)),
		"HEALTHCHECK": {"--interval=" + h.Interval.String(), "--timeout=" + h.Timeout.String(), "--start-period=" + h.StartPeriod.String(), h.Test[0], list(h.Test[1:])},
	}
	for name, value := range c.Labels {
		if value == version {
			value = "$VERSION"
		} else if strings.HasSuffix(name, ".revision") && len(value) == 40 {
			value = "$REVISION"
		}
		got["LABEL"] = append(got["LABEL"], name+`="`+value+`"`)
	}
	words := func(lines []string) []string {
		return slices.Sorted(strings.FieldsSeq(strings.Join(lines, " ")))
	}
	stage := readDockerfile(t)["scratch AS minimal"]
	for instruction := range stage {
		if instruction != "ARG" && instruction != "COPY" && !slices.Equal(words(got[instruction]), words(stage[instruction])) {
			t.Errorf("%s: got %q in the image, want %q as in the Dockerfile", instruction, got[instruction], stage[instruction])
		}
	}
}
