package main

import (
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/sluicemedia/sluice"

// layers lists the packages that make up a node, from the top. Each may import the layers
// below its own, the shared packages, and what mayImport lists for it.
var layers = [][]string{
	{"gateway"},
	{"internal/api/control", "internal/api/health", "internal/api/hls", "internal/api/media", "internal/api/pages", "internal/listener", "internal/scavenger"},
	{"internal/api", "internal/drain"},
	{"internal/analytics", "internal/analytics/summary", "internal/hls", "internal/direct", "internal/mix", "internal/thumbnail"},
	{"internal/calls", "internal/hls/packager"},
	{"internal/transcode"},
	{"internal/datachannel", "internal/placement", "internal/workers"},
	{"internal/iceserver", "internal/outbox", "internal/presence", "internal/record", "internal/room", "internal/roomlog", "internal/sessioninfo"},
	{"internal/inflight"},
	{"internal/access", "internal/mutes", "internal/noderpc", "internal/ratelimit", "internal/waiting"},
	{"internal/httpx", "internal/node"},
	{"internal/metrics", "internal/problem"},
}

// shared lists the libraries and small helpers that every layer may import.
var shared = []string{
	"auth", "cluster", "cluster/link", "egress/adapt", "events", "events/webhook", "recording", "recording/recorder", "recording/store",
	"session", "session/sse", "sfu", "turnsrv", "web", "whep", "whip",
	"gateway/cert", "gateway/doctor", "gateway/load", "gateway/ports", "gateway/relay",
	"internal/atomicfile", "internal/bounded", "internal/eventstream", "internal/fairshare", "internal/ffmpegcmd", "internal/flagvalue", "internal/hlsjs", "internal/jsonbody", "internal/name", "internal/printable",
	"internal/encoder", "internal/ffmpeg", "internal/frameio", "internal/retry", "recording/frames",
	"internal/analytics/schema", "internal/analytics/analyticstest", "internal/analytics/rollup", "internal/analytics/kafka", "internal/analytics/parquet",
	"internal/resource", "internal/text", "internal/udp", "internal/version", "internal/workset",
}

// mayImport lists the packages that each package's non-test code may import, following
// ARCHITECTURE.md. An external entry includes its subpackages; an entry of this module
// does not. Tests may import anything.
var mayImport = map[string][]string{
	"gateway":               {"internal/compose", "internal/diskspace", "github.com/alecthomas/kong", "github.com/goccy/go-yaml"},
	"internal/access":       {"golang.org/x/crypto", "golang.org/x/text", "golang.org/x/time"},
	"internal/api":          {"github.com/julienschmidt/httprouter", "github.com/prometheus/client_golang", "golang.org/x/time"},
	"internal/api/control":  {"golang.org/x/time"},
	"internal/direct":       {"golang.org/x/time"},
	"internal/hls":          {"golang.org/x/time"},
	"internal/hls/packager": {"github.com/bluenviron/mediacommon", "github.com/pion"},
	"internal/mix":          {"github.com/pion"},
	"internal/transcode":    {"github.com/pion"},
	"internal/httpx":        {"golang.org/x/sys"},
	"internal/presence":     {"github.com/coder/websocket", "golang.org/x/time"},
	"internal/iceserver":    {"github.com/pion/turn"},
	"internal/metrics":      {"github.com/prometheus/client_golang"},

	".":                       {"internal/cli"},
	"internal/cli":            {"internal/compose", "internal/ffmpeg", "internal/version", "internal/bounded", "internal/printable", "internal/text", "internal/flagvalue", "gateway", "gateway/doctor", "auth", "cluster", "cluster/link", "conformance", "bench", "recording", "github.com/alecthomas/kong", "golang.org/x/term", "golang.org/x/text"},
	"bench":                   {"internal/dtlsclient", "github.com/pion", "github.com/prometheus/procfs", "github.com/HdrHistogram/hdrhistogram-go", "golang.org/x/sys"},
	"conformance":             {"internal/dtlsclient", "whip", "whep", "github.com/pion"},
	"conformance/mutant":      {"github.com/pion"},
	"gateway/gatewaytest":     {"internal/hlsjs", "internal/testenv", "internal/testwait", "internal/dtlsclient", "gateway", "whip", "whep", "session", "sfu", "sfu/bitstream", "egress", "recording/recordingtest", "internal/ffmpegcmd", "github.com/pion", "github.com/chromedp", "github.com/coder/websocket", "golang.org/x/sys"},
	"whip":                    {"session", "session/sse", "sfu", "egress", "github.com/pion"},
	"whep":                    {"internal/jsonbody", "internal/name", "session", "session/sse", "sfu", "egress", "egress/adapt", "github.com/pion"},
	"session":                 {"internal/jsonbody", "internal/mux", "internal/negotiate", "internal/transport", "internal/whipclient", "egress", "github.com/pion", "golang.org/x/time"},
	"internal/mux":            {"egress", "internal/udp", "github.com/pion", "golang.org/x/sys"},
	"internal/negotiate":      {"egress", "github.com/pion"},
	"internal/transport":      {"egress", "internal/mux", "internal/negotiate", "internal/protect", "github.com/pion", "golang.org/x/time"},
	"internal/protect":        {"github.com/pion"},
	"internal/whipclient":     {"internal/linkheader", "internal/retry", "internal/negotiate", "github.com/pion"},
	"session/sse":             {"internal/eventstream", "session"},
	"sfu/bitstream":           {},
	"sfu":                     {"internal/dispatch", "sfu/bitstream", "egress", "egress/adapt", "github.com/pion"},
	"egress/adapt":            {},
	"egress":                  {"egress/adapt", "internal/protect", "github.com/pion", "golang.org/x/sys", "internal/udp"},
	"gateway/cert":            {"golang.org/x/crypto", "github.com/go-jose/go-jose"},
	"gateway/doctor":          {"internal/hlsjs", "internal/linkheader", "internal/bounded", "internal/printable", "whip", "whep", "github.com/pion", "golang.org/x/sys", "internal/resource"},
	"internal/bounded":        {"internal/text"},
	"internal/printable":      {},
	"internal/text":           {},
	"internal/flagvalue":      {"internal/text", "github.com/alecthomas/kong"},
	"gateway/load":            {"internal/resource"},
	"gateway/ports":           {"internal/retry", "github.com/pires/go-proxyproto"},
	"internal/resource":       {},
	"internal/udp":            {"golang.org/x/sys"},
	"gateway/relay":           {"sfu", "egress", "github.com/pion", "golang.org/x/sys"},
	"auth":                    {"internal/name", "internal/text", "github.com/golang-jwt/jwt", "github.com/go-jose/go-jose", "github.com/standard-webhooks/standard-webhooks", "golang.org/x/crypto", "golang.org/x/text"},
	"cluster":                 {"internal/diskspace", "internal/retry", "cluster/link", "github.com/hashicorp/raft", "github.com/hashicorp/go-hclog", "go.etcd.io/bbolt"},
	"internal/workset":        {},
	"internal/fairshare":      {},
	"internal/linkheader":     {},
	"internal/name":           {},
	"cluster/link":            {"internal/retry", "internal/atomicfile", "internal/bounded", "golang.org/x/sys"},
	"internal/test/memnet":    {},
	"events":                  {"internal/eventstream", "internal/dispatch", "internal/jsonbody", "github.com/coder/websocket"},
	"internal/jsonbody":       {"internal/text"},
	"events/webhook":          {"events", "go.etcd.io/bbolt", "github.com/standard-webhooks/standard-webhooks", "internal/diskqueue", "internal/jsonbody", "internal/text", "internal/retry"},
	"turnsrv":                 {"github.com/pion", "internal/udp"},
	"recording":               {"internal/bounded", "internal/diskspace", "internal/text", "recording/recorder", "recording/finisher", "recording/spool", "recording/mp4", "recording/store", "sfu", "golang.org/x/sys"},
	"recording/recorder":      {"recording/spool", "recording/frames", "sfu", "egress"},
	"recording/finisher":      {"internal/ffmpeg", "recording/spool", "recording/frames", "recording/matroska", "recording/mp4"},
	"recording/spool":         {"internal/atomicfile", "recording/frames", "recording/matroska"},
	"recording/recordingtest": {"internal/testenv", "github.com/pion"},
	"recording/frames":        {"sfu/bitstream", "egress", "github.com/pion"},
	"recording/matroska":      {"recording/frames"},
	"recording/mp4":           {"recording/frames"},
	"recording/store":         {"internal/retry", "internal/atomicfile", "internal/bounded", "github.com/minio/minio-go"},
	"web":                     {"internal/ffmpegcmd", "internal/hlsjs"},
	"internal/ffmpegcmd":      {},
	"bench/naive":             {"github.com/pion"},
	"bench/paired":            {"bench", "golang.org/x/sys"},
	"scripts/hlsjs":           {},
	"scripts/testsum":         {},

	"internal/analytics": {"github.com/oschwald/maxminddb-golang", "golang.org/x/time"},

	"internal/analytics/schema": {},

	"internal/diskqueue": {"internal/atomicfile", "internal/diskspace", "go.etcd.io/bbolt"},
	"internal/diskspace": {"golang.org/x/sys"},

	"internal/analytics/analyticstest": {"internal/analytics/schema"},

	"internal/analytics/rollup": {"internal/analytics/schema", "internal/diskspace", "go.etcd.io/bbolt"},

	"internal/analytics/kafka": {"internal/analytics/schema", "internal/diskqueue", "internal/retry", "github.com/twmb/franz-go"},

	"internal/analytics/parquet": {"internal/analytics/schema", "internal/diskqueue", "internal/diskspace", "internal/atomicfile", "internal/retry", "recording/store", "github.com/parquet-go/parquet-go"},

	"internal/compose": {"internal/atomicfile", "internal/ffmpeg", "internal/retry", "recording", "recording/finisher", "recording/frames", "recording/spool", "golang.org/x/image", "golang.org/x/text"},
	"internal/encoder": {"internal/ffmpeg", "internal/frameio", "recording/frames"},
	"internal/ffmpeg":  {"internal/resource", "golang.org/x/sys"},
	"internal/frameio": {"recording/frames", "recording/matroska", "sfu", "sfu/bitstream", "egress", "github.com/pion"},

	"internal/atomicfile":       {},
	"internal/hlsjs":            {},
	"internal/version":          {},
	"internal/retry":            {},
	"internal/dispatch":         {},
	"internal/eventstream":      {},
	"internal/dtlsclient":       {"github.com/pion"},
	"internal/hlstest":          {"github.com/bluenviron/gohlslib"},
	"internal/endpointtest":     {"session", "sfu", "github.com/pion"},
	"internal/testenv":          {},
	"internal/testwait":         {},
	"recording/store/storetest": {"github.com/minio/minio-go"},
}

// TestDependencyDirection parses the sources itself instead of running "go
// list": the test cache notices changed files only if this process opens them.
func TestDependencyDirection(t *testing.T) {
	seen := map[string]bool{}
	err := filepath.WalkDir(".", func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && file != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata") {
			return filepath.SkipDir
		}
		if _, err := os.Stat(filepath.Join(file, "go.mod")); err == nil && file != "." {
			return filepath.SkipDir // another module
		}
		if d.IsDir() || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		pkg := path.Dir(filepath.ToSlash(file))
		seen[pkg] = true
		allowed, ok := allowedImports(pkg)
		if !ok {
			t.Errorf("%s: package is not in mayImport: describe it in ARCHITECTURE.md, then list it here", pkg)
			return nil
		}
		for _, spec := range f.Imports {
			imp, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				return err
			}
			if !permitted(imp, allowed) {
				t.Errorf("%s: must not import %s", file, imp)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, pkg := range slices.AppendSeq(slices.Concat(layers...), maps.Keys(mayImport)) {
		if !seen[pkg] {
			t.Errorf("%s is in mayImport but has no Go files", pkg)
		}
	}
}

func permitted(imp string, allowed []string) bool {
	first, _, _ := strings.Cut(imp, "/")
	if !strings.Contains(first, ".") {
		return true // standard library
	}
	own, inModule := strings.CutPrefix(imp, module+"/")
	return slices.ContainsFunc(allowed, func(a string) bool {
		if inModule {
			return own == a // subpackages need their own entry
		}
		return imp == a || strings.HasPrefix(imp, a+"/")
	})
}

// allowedImports returns what a package may import, and false if it is not listed.
func allowedImports(pkg string) ([]string, bool) {
	allowed, ok := mayImport[pkg]
	for i, layer := range layers {
		if slices.Contains(layer, pkg) {
			return slices.Concat(allowed, shared, slices.Concat(layers[i+1:]...)), true
		}
	}
	return allowed, ok
}

func TestPermitted(t *testing.T) {
	allowed := []string{"session", "github.com/pion"}
	for imp, want := range map[string]bool{
		"net/http":                true,
		"github.com/pion":         true,
		"github.com/pion/rtp":     true,
		"github.com/pionx/rtp":    false,
		"example.com/x":           false,
		module + "/session":       true,
		module + "/session/inner": false,
		module + "/sfu":           false,
	} {
		if got := permitted(imp, allowed); got != want {
			t.Errorf("%s: got %t, want %t", imp, got, want)
		}
	}
}
