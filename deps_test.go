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

// groups lists the parts of a node from the top. A package may import its own group, the
// groups below it, and the libraries. Every package may import internal/base.
var groups = []string{
	"internal/cli", "gateway", "internal/api", "internal/bridge", "internal/analytics", "internal/broadcast", "internal/media",
	"internal/calls", "internal/room", "internal/node",
}

// libraries lists the public packages that every group may import.
var libraries = []string{
	"auth", "cluster", "cluster/link", "egress/adapt", "events", "events/webhook", "recording", "recording/recorder",
	"recording/store", "session", "session/sse", "sfu", "turnsrv", "web", "whep", "whip",
	"gateway/cert", "gateway/doctor", "gateway/load", "gateway/ports", "gateway/relay", "recording/frames",
}

// mayImport lists what else each package's non-test code may import. A package outside
// internal/ must be listed. An external entry includes its subpackages; an entry of this
// module does not. Tests and internal/test may import anything.
var mayImport = map[string][]string{
	"gateway":                         {"github.com/alecthomas/kong", "github.com/goccy/go-yaml"},
	"internal/analytics":              {"github.com/oschwald/maxminddb-golang", "golang.org/x/time"},
	"internal/analytics/kafka":        {"github.com/twmb/franz-go"},
	"internal/analytics/parquet":      {"github.com/parquet-go/parquet-go"},
	"internal/analytics/rollup":       {"go.etcd.io/bbolt"},
	"internal/api":                    {"github.com/julienschmidt/httprouter", "github.com/prometheus/client_golang", "golang.org/x/time"},
	"internal/api/control":            {"golang.org/x/time"},
	"internal/base/boltfile":          {"go.etcd.io/bbolt"},
	"internal/base/dirlock":           {"golang.org/x/sys"},
	"internal/base/diskqueue":         {"go.etcd.io/bbolt"},
	"internal/base/diskspace":         {"golang.org/x/sys"},
	"internal/base/dtlsclient":        {"github.com/pion"},
	"internal/base/errno":             {"golang.org/x/sys"},
	"internal/base/ffmpeg":            {"golang.org/x/sys"},
	"internal/base/flagvalue":         {"github.com/alecthomas/kong"},
	"internal/base/osfile":            {"golang.org/x/sys"},
	"internal/base/protect":           {"github.com/pion"},
	"internal/base/rawio":             {"golang.org/x/sys"},
	"internal/base/udp":               {"golang.org/x/sys"},
	"internal/base/webhooksig":        {"github.com/standard-webhooks/standard-webhooks"},
	"internal/bridge":                 {"sfu/bitstream"},
	"internal/bridge/ingest":          {"sfu/bitstream", "github.com/bluenviron/mediacommon", "github.com/pion"},
	"internal/bridge/rtc":             {"egress", "github.com/pion", "golang.org/x/time"},
	"internal/bridge/restream":        {"github.com/bluenviron/mediacommon"},
	"internal/bridge/ts":              {"github.com/bluenviron/mediacommon"},
	"internal/bridge/srt":             {"github.com/datarhei/gosrt", "golang.org/x/time"},
	"internal/bridge/rtsp":            {"sfu/bitstream", "egress", "github.com/bluenviron", "github.com/pion"},
	"internal/bridge/rtspout":         {"egress", "github.com/bluenviron/gortsplib", "github.com/pion"},
	"internal/bridge/remote":          {"golang.org/x/crypto"},
	"internal/media/frameio":          {"recording/matroska", "sfu/bitstream", "egress", "github.com/bluenviron/mediacommon", "github.com/pion"},
	"internal/media/cmaf":             {"github.com/bluenviron/mediacommon"},
	"internal/media/playout":          {"github.com/bluenviron/mediacommon"},
	"internal/media/nalu":             {"github.com/bluenviron/mediacommon"},
	"internal/broadcast/dvr":          {"recording/mp4"},
	"internal/broadcast/hls":          {"golang.org/x/time"},
	"internal/broadcast/hls/packager": {"github.com/bluenviron/mediacommon", "github.com/pion"},
	"internal/broadcast/mix":          {"github.com/pion"},
	"internal/broadcast/transcode":    {"sfu/bitstream", "github.com/pion"},
	"internal/calls/direct":           {"golang.org/x/time"},
	"internal/calls/presence":         {"github.com/coder/websocket", "golang.org/x/time"},
	"internal/cli":                    {"golang.org/x/net/idna", "conformance", "bench", "recording/spool", "github.com/alecthomas/kong", "golang.org/x/term", "golang.org/x/text"},
	"internal/node/access":            {"golang.org/x/crypto", "golang.org/x/text", "golang.org/x/time"},
	"internal/node/httpx":             {"golang.org/x/sys"},
	"internal/node/iceserver":         {"github.com/pion/turn"},
	"internal/node/metrics":           {"github.com/prometheus/client_golang"},
	"internal/room/compose":           {"recording/finisher", "recording/spool", "sfu/bitstream", "golang.org/x/image", "golang.org/x/text"},

	".":                           {"internal/cli"},
	"auth":                        {"github.com/golang-jwt/jwt", "github.com/go-jose/go-jose", "golang.org/x/crypto", "golang.org/x/text"},
	"bench":                       {"github.com/pion", "github.com/prometheus/procfs", "github.com/HdrHistogram/hdrhistogram-go", "golang.org/x/sys"},
	"bench/naive":                 {"github.com/pion"},
	"bench/paired":                {"bench", "golang.org/x/sys"},
	"cluster":                     {"cluster/link", "github.com/hashicorp/raft", "github.com/hashicorp/go-hclog", "go.etcd.io/bbolt"},
	"cluster/link":                {"golang.org/x/sys"},
	"conformance":                 {"whip", "whep", "github.com/pion"},
	"conformance/mutant":          {"github.com/pion"},
	"deploy":                      {},
	"egress":                      {"egress/adapt", "github.com/pion", "golang.org/x/sys"},
	"egress/adapt":                {},
	"events":                      {"github.com/coder/websocket", "golang.org/x/time"},
	"events/webhook":              {"events", "go.etcd.io/bbolt"},
	"examples/backend":            {"auth"},
	"gateway/cert":                {"golang.org/x/crypto", "github.com/go-jose/go-jose"},
	"gateway/doctor":              {"whip", "whep", "github.com/pion", "golang.org/x/sys"},
	"gateway/gatewaytest":         {"internal/test/testenv", "internal/test/testlog", "internal/test/testwait", "gateway", "whip", "whep", "session", "sfu", "sfu/bitstream", "egress", "recording/recordingtest", "github.com/pion", "github.com/chromedp", "github.com/coder/websocket", "golang.org/x/sys", "internal/test/sim", "internal/test/inspect"},
	"gateway/load":                {},
	"gateway/ports":               {"github.com/pires/go-proxyproto"},
	"gateway/relay":               {"sfu", "egress", "github.com/pion", "golang.org/x/sys"},
	"recording":                   {"recording/recorder", "recording/finisher", "recording/spool", "recording/mp4", "recording/store", "sfu"},
	"recording/finisher":          {"recording/spool", "recording/frames", "recording/matroska", "recording/mp4", "sfu/bitstream"},
	"recording/frames":            {"sfu/bitstream", "egress", "github.com/pion"},
	"recording/matroska":          {"recording/frames"},
	"recording/mp4":               {"recording/frames"},
	"recording/recorder":          {"recording/spool", "recording/frames", "sfu", "egress"},
	"recording/recordingtest":     {"internal/test/testenv", "sfu/bitstream", "github.com/pion"},
	"recording/spool":             {"recording/frames", "recording/matroska", "sfu/bitstream"},
	"recording/store":             {"github.com/minio/minio-go"},
	"recording/store/storetest":   {"github.com/minio/minio-go"},
	"scripts/hlsjs":               {},
	"scripts/testsum":             {"github.com/prometheus/procfs"},
	"session":                     {"session/internal/mux", "session/internal/negotiate", "session/internal/transport", "session/internal/whipclient", "egress", "github.com/pion", "golang.org/x/time"},
	"session/internal/gathering":  {"github.com/pion"},
	"session/internal/mux":        {"egress", "github.com/pion", "golang.org/x/sys"},
	"session/internal/negotiate":  {"egress", "github.com/pion"},
	"session/internal/transport":  {"egress", "session/internal/gathering", "session/internal/mux", "session/internal/negotiate", "github.com/pion", "golang.org/x/time"},
	"session/internal/whipclient": {"session/internal/gathering", "session/internal/negotiate", "github.com/pion"},
	"session/sse":                 {"session"},
	"sfu":                         {"sfu/bitstream", "egress", "egress/adapt", "github.com/pion"},
	"sfu/bitstream":               {},
	"turnsrv":                     {"github.com/pion"},
	"web":                         {"github.com/evanw/esbuild"},
	"whep":                        {"session", "session/sse", "sfu", "egress", "egress/adapt", "github.com/pion"},
	"whip":                        {"session", "session/sse", "sfu", "egress", "github.com/pion"},
}

// TestDependencyDirection parses the sources itself instead of running "go
// list": the test cache notices changed files only if this process opens them.
func TestDependencyDirection(t *testing.T) {
	seen := map[string]bool{}
	err := filepath.WalkDir(".", func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && file != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || filepath.ToSlash(file) == "internal/test") {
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
		allowed, ok := mayImport[pkg]
		if group := groupOf(pkg); !ok && group != "internal/base" && !slices.Contains(groups, group) {
			t.Errorf("%s: package is neither in a group nor in mayImport: describe it in ARCHITECTURE.md, then list it here", pkg)
			return nil
		}
		for _, spec := range f.Imports {
			imp, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				return err
			}
			if !permitted(imp, allowed) && !followsGroups(pkg, imp) {
				t.Errorf("%s: must not import %s", file, imp)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, pkg := range slices.AppendSeq(slices.Clone(groups), maps.Keys(mayImport)) {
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

// groupOf returns the folder in internal/ that holds a package, or else the package.
func groupOf(pkg string) string {
	if rest, ok := strings.CutPrefix(pkg, "internal/"); ok {
		group, _, _ := strings.Cut(rest, "/")
		return "internal/" + group
	}
	return pkg
}

// followsGroups reports whether the order of the groups lets pkg import imp.
func followsGroups(pkg, imp string) bool {
	own, inModule := strings.CutPrefix(imp, module+"/")
	rank := slices.Index(groups, groupOf(pkg))
	return inModule && (groupOf(own) == "internal/base" ||
		rank >= 0 && (slices.Contains(libraries, own) || slices.Contains(groups[rank:], groupOf(own))))
}

func TestFollowsGroups(t *testing.T) {
	for edge, want := range map[[2]string]bool{
		{"internal/room/drain", "internal/room"}:        true,
		{"internal/room/drain", "internal/node/access"}: true,
		{"internal/node/access", "internal/room"}:       false,
		{"internal/node", "sfu"}:                        true,
		{"sfu", "internal/base/retry"}:                  true,
		{"gateway/relay", "internal/node"}:              false,
		{"internal/base/retry", "sfu"}:                  false,
		{"gateway", "internal/test/sim"}:                false,
	} {
		if got := followsGroups(edge[0], module+"/"+edge[1]); got != want {
			t.Errorf("%v: got %t, want %t", edge, got, want)
		}
	}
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
