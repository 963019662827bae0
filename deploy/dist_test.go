//go:build e2e && long && linux

package deploy_test

import (
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"net/netip"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestDistBuilder runs the tests of the builder, which is a module of its own.
func TestDistBuilder(t *testing.T) {
	runScript(t, "../scripts/distbuild", "CGO_ENABLED=0 go test -count=1 .")
}

// TestE2EDist runs make dist in a repository without tags, and uses each of its files as
// docs/install.md describes.
func TestE2EDist(t *testing.T) {
	repository := commitWorkingTree(t)
	snapshot := makeDist(t, repository, "", "")
	if !regexp.MustCompile(`^0\.0\.0-0\.20260102030405\.g[0-9a-f]{7}$`).MatchString(snapshot.version) {
		t.Fatalf("got version %q, want one with the commit's time and hash", snapshot.version)
	}
	// The same checkout again, so that the earlier files must be replaced.
	next := makeDist(t, repository, "", "VERSION=v1.2.3")
	if next.version != "1.2.3" {
		t.Fatalf("got version %q, want 1.2.3", next.version)
	}
	t.Run("reproducible", func(t *testing.T) {
		clone := t.TempDir()
		runScript(t, clone, `umask 077; git clone --quiet --depth=1 "file://$1" .`, repository)
		again := makeDist(t, clone, "umask 077; TZ=Asia/Tokyo SLUICE_HTTP=:1", "")
		if got, want := runScript(t, again.dir, "cat SHA256SUMS"), runScript(t, snapshot.dir, "cat SHA256SUMS"); got != want {
			t.Errorf("got from a second clone:\n%s\nwant:\n%s", got, want)
		}
	})
	t.Run("archive", func(t *testing.T) { testArchive(t, snapshot) })
	t.Run("image", func(t *testing.T) { testImageArchive(t, snapshot) })
	t.Run("deb", func(t *testing.T) { testDeb(t, snapshot, next) })
	t.Run("rpm", func(t *testing.T) { testRPM(t, snapshot, next) })
	t.Run("manual", func(t *testing.T) { testManualSteps(t, snapshot) })
	t.Run("go-install", func(t *testing.T) { testGoInstall(t, repository) })
}

// runScript runs a shell script in dir with the given arguments, and returns its trimmed
// standard output.
func runScript(t *testing.T, dir, script string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-ec", script, "sh"}, args...)...)
	cmd.Dir = dir
	return mustOutput(t, cmd)
}

func mustOutput(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%q: %v\n%s%s", cmd.Args, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// commitWorkingTree returns a new repository whose only commit is the working tree.
func commitWorkingTree(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	runScript(t, gatewaytest.Root(t), `
		git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$1"
		cd "$1"
		export GIT_CONFIG_GLOBAL=/dev/null GIT_COMMITTER_DATE=2026-01-02T03:04:05Z
		git init --quiet
		git add .
		git -c user.name=test -c user.email=test@example.org commit --quiet -m test`, dir)
	return dir
}

// distFiles is the output of make dist for this machine's platform.
type distFiles struct {
	dir, version             string
	archive, deb, rpm, image string // names in dir
}

// makeDist runs make dist and returns a copy of its output. The shell text before and after
// the command sets its environment.
func makeDist(t *testing.T, repository, before, after string) distFiles {
	t.Helper()
	d := distFiles{dir: t.TempDir()}
	runScript(t, repository, "unset MAKEFLAGS VERSION SOURCE_DATE_EPOCH; "+before+" make dist PLATFORMS=linux/"+runtime.GOARCH+" "+after+`; cp dist/* "$1"`, d.dir)
	checked := runScript(t, d.dir, "sha256sum --check --strict SHA256SUMS | cut -d: -f1")
	names := strings.Fields(checked)
	if all := strings.Fields(runScript(t, d.dir, "ls")); len(names) != 5 || len(all) != 6 {
		t.Fatalf("got the files %q and checksums of %q, want an npm package, an archive, a deb, an rpm and an image", all, names)
	}
	d.archive, d.deb, d.rpm, d.image = names[1], names[2], names[3], names[4]
	d.version = strings.Split(d.archive, "_")[1]
	return d
}

func checkContains(t *testing.T, what, text string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(text, want) {
			t.Errorf("%s lacks %q:\n%.3000s", what, want, text)
		}
	}
}

func testArchive(t *testing.T, d distFiles) {
	t.Helper()
	dir := t.TempDir()
	runScript(t, dir, `tar -xzf "$1" --strip-components=1`, filepath.Join(d.dir, d.archive))
	for script, want := range map[string]string{
		"./sluice --version":                            d.version,
		"./sluice config check sluice.example.yaml":     "ok",
		"cat sluice.example.yaml":                       "#http:",
		"cat LICENSE":                                   "Apache License",
		"cat man/sluice.1":                              ".TH ",
		"bash -c '. completions/*.bash; complete -p'":   " sluice",
		"cat completions/_sluice":                       "#compdef sluice",
		"cat completions/sluice.fish":                   "complete ",
		"stat -c '%a %u %Y' sluice":                     "755 0 1767323045",
		"go version -m sluice":                          "CGO_ENABLED=0",
		"grep 'Go standard library:' THIRD_PARTY_LICE*": "LICENSE",
		"grep 'hls.js (npm):' THIRD_PARTY_LICE*":        "LICENSE",
	} {
		checkContains(t, script, runScript(t, dir, script), want)
	}
	linked := strings.Fields(runScript(t, dir, `go version -m sluice | awk '$1 == "dep" { print $2 "@" $3 ":" }'`))
	if len(linked) == 0 {
		t.Fatal("the binary lists no modules")
	}
	checkContains(t, "the list of licences", runScript(t, dir, "grep '^==== ' THIRD_PARTY_LICENSES"), linked...)
}

// testGoInstall installs the module by its public path, which git redirects to repository.
func testGoInstall(t *testing.T, repository string) {
	t.Helper()
	dir := t.TempDir()
	// A separate module cache keeps the made-up version out of the real one, which serves as a proxy.
	runScript(t, dir, `
		export GOPROXY="file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)" GOSUMDB=off GOPRIVATE=github.com/sluicemedia
		export GIT_CONFIG_GLOBAL="$PWD/gitconfig" GOMODCACHE="$PWD/mod" GOBIN="$PWD" GOFLAGS='-trimpath -modcacherw'
		git config --file gitconfig "url.file://$1.insteadOf" https://github.com/sluicemedia/sluice
		go install github.com/sluicemedia/sluice@latest`, repository)
	checkContains(t, "the version", runScript(t, dir, "./sluice --version"), "v0.0.0-20260102030405-")
	ns := newHostNamespace(t)
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Namespace: ns, Command: []string{filepath.Join(dir, "sluice")}})
	publishAndPlay(t, ns, node.URL, "")
}

// newHostNamespace returns a namespace in which the default ports are free. It has an
// interface and a default route, without which Chromium gathers no ICE candidates.
func newHostNamespace(t *testing.T) *gatewaytest.Namespace {
	t.Helper()
	lab := gatewaytest.NewLab(t)
	host := lab.Namespace("host")
	lab.Veth("eth0", host, netip.MustParsePrefix("192.0.2.2/24"), lab.Namespace("router"), netip.MustParsePrefix("192.0.2.1/24"))
	mustOutput(t, host.Command(t.Context(), gatewaytest.Tool(t, "ip"), "route", "add", "default", "via", "192.0.2.1"))
	return host
}

// publishAndPlay publishes the room demo with ffmpeg until Chromium has decoded
// its video and audio. An empty key means no authentication.
func publishAndPlay(t *testing.T, ns *gatewaytest.Namespace, url, key string) {
	t.Helper()
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{Namespace: ns})
	publisher := gatewaytest.StartFFmpeg(t, url+"/whip/demo", gatewaytest.FFmpegOptions{Size: "320x180", Bitrate: "200k", GOP: 15, Token: key, Namespace: ns})
	defer publisher.Stop() //nolint:errcheck // ffmpeg reports the signal as a failure
	gatewaytest.Eventually(t, "a live room", func() bool {
		var room struct{ Live bool }
		_, body := callNode(t, ns, http.MethodGet, url+"/v1/rooms/demo", key)
		return json.Unmarshal([]byte(body), &room) == nil && room.Live
	})
	page := url + "/play/demo"
	if key != "" {
		page += "#token=" + key
	}
	viewer := browser.Open(page, gatewaytest.PageOptions{})
	defer viewer.Close()
	viewer.Wait("video and audio", 2*testwait.HangGuard, func(r gatewaytest.Report) bool {
		return r.In("video").Codec == "video/H264" && r.In("video").FramesDecoded >= 30 && r.In("audio").TotalAudioEnergy > 0
	})
}

// callNode sends a request without a body. If it gets no response, the status is 0.
func callNode(t *testing.T, ns *gatewaytest.Namespace, method, url, key string) (status int, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+cmp.Or(key, "no-such-key"))
	response, err := ns.Client().Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(text)
}
