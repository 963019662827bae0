package web

import (
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/evanw/esbuild/pkg/api"
)

// bundleFolder holds the joined scripts of each page, below /assets/.
const bundleFolder = "bundle"

// bundle is the scripts of one page, joined into a few files. What the page imports on demand
// has files of its own.
type bundle struct {
	files map[string]file // by their path below /assets/
	entry string
	// preloads are the files that entry needs at once. Naming them in the page saves round trips.
	preloads []string
}

// bundles returns a page's bundle by the name of its folder. Each is built on first use, because
// many nodes never serve a page.
var bundles = func() map[string]func() bundle {
	all := map[string]func() bundle{}
	for _, page := range []string{"admin", "index", "meet", "play", "publish", "recordings", "wall"} {
		all[page] = sync.OnceValue(func() bundle { return buildBundle(page) })
	}
	return all
}()

// bundledFile returns a file of a bundle by its path below /assets/.
func bundledFile(name string) (f file, found bool) {
	folder, page := path.Split(path.Dir(name))
	if load := bundles[page]; load != nil && folder == bundleFolder+"/" {
		f, found = load().files[name]
	}
	return f, found
}

var pageScript = regexp.MustCompile(`<script type="module" src="([./]*assets/)(\w+)/\w+\.js"></script>`)

// withBundle replaces a page's script by its bundle.
func withBundle(page []byte) []byte {
	return pageScript.ReplaceAllFunc(page, func(tag []byte) (tags []byte) {
		match := pageScript.FindSubmatch(tag)
		b := bundles[string(match[2])]()
		for _, name := range b.preloads {
			tags = fmt.Appendf(tags, "<link rel=\"modulepreload\" href=\"%s%s\">\n", match[1], name)
		}
		return fmt.Appendf(tags, `<script type="module" src="%s%s"></script>`, match[1], b.entry)
	})
}

// metafile is the part of esbuild's report that says which output imports which.
type metafile struct {
	Outputs map[string]struct {
		EntryPoint string
		Imports    []struct{ Path, Kind string }
	}
}

// buildBundle panics if the embedded scripts do not build, which the tests rule out.
func buildBundle(page string) bundle {
	entry := page + "/" + page + ".js"
	result := api.Build(api.BuildOptions{
		EntryPoints: []string{"./" + entry}, Plugins: []api.Plugin{{Name: "embedded", Setup: loadEmbedded}},
		Bundle: true, Splitting: true, Format: api.FormatESModule, Metafile: true,
		MinifyWhitespace: true, MinifySyntax: true, Charset: api.CharsetUTF8, // names stay, for stack traces
		Outdir: bundleFolder + "/" + page, EntryNames: "[name]-[hash]",
	})
	var meta metafile
	if len(result.Errors) > 0 || json.Unmarshal([]byte(result.Metafile), &meta) != nil {
		panic(fmt.Sprintf("web: bundle %s: %v", entry, result.Errors)) //nolint:forbidigo // the input is embedded
	}
	b := bundle{files: map[string]file{}}
	for name, output := range meta.Outputs {
		i := slices.IndexFunc(result.OutputFiles, func(f api.OutputFile) bool { return strings.HasSuffix(f.Path, path.Base(name)) })
		content := result.OutputFiles[i].Contents
		b.files[name] = newFile(name, func() []byte { return content })
		if output.EntryPoint != "embedded:"+entry {
			continue
		}
		b.entry = name
		for _, imported := range output.Imports { // they include all chunks that these import in turn
			if imported.Kind == "import-statement" {
				b.preloads = append(b.preloads, imported.Path)
			}
		}
	}
	return b
}

// loadEmbedded makes esbuild read the embedded modules.
func loadEmbedded(build api.PluginBuild) {
	build.OnResolve(api.OnResolveOptions{Filter: `^\.`}, func(args api.OnResolveArgs) (api.OnResolveResult, error) {
		name := path.Join(path.Dir(args.Importer), args.Path)
		if name == "client/player/hlsparts.js" {
			name = "shared/lazyhls.js"
		}
		return api.OnResolveResult{Path: name, Namespace: "embedded"}, nil
	})
	build.OnLoad(api.OnLoadOptions{Filter: `.`, Namespace: "embedded"}, func(args api.OnLoadArgs) (api.OnLoadResult, error) {
		source, err := assets.ReadFile("assets/" + args.Path)
		// A module finds hls.js or its worker from its own URL.
		ownURL := fmt.Sprintf("new URL('../../%s', import.meta.url).href", args.Path)
		return api.OnLoadResult{Contents: new(strings.ReplaceAll(string(source), "import.meta.url", ownURL))}, err
	})
}
