package web

import (
	_ "embed"
	"fmt"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
)

//go:embed types/sluice.d.ts
var clientTypes []byte

var staticImport = regexp.MustCompile(`(?m)^(?:import|export)\b[^';(]*'(\.[^']+)';`)

// clientHandler serves the public files of the browser client, by name.
type clientHandler map[string]func() file

func newClientHandler(files map[string]file, version, hlsjsSource string) clientHandler {
	h := clientHandler{"sluice.d.ts": sync.OnceValue(func() file {
		f := newFile("", func() []byte { return clientTypes })
		f.contentType = contentTypes[".txt"]
		return f
	})}
	for _, name := range []string{"sluice.js", "player.js"} {
		h[name] = sync.OnceValue(func() file {
			return newFile(name, func() []byte { return entryModule(files, "client/"+name, version, hlsjsSource) })
		})
	}
	return h
}

// ServeHTTP implements http.Handler.
func (c clientHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	load, ok := c[path.Base(r.URL.Path)]
	if !ok {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", cacheRevalidate)
	serve(w, r, load())
}

// entryModule returns a module that exports what the asset name exports. Like a page, it is
// revalidated and names versioned assets. It imports all that are needed, so that a browser
// fetches them at once and not level by level.
func entryModule(files map[string]file, name, version, hlsjsSource string) []byte {
	var b strings.Builder
	root := "../../assets/" + version + "/"
	fmt.Fprintf(&b, "export * from '%s%s';\nimport { served } from '%[1]sclient/options.js';\n", root, name)
	for modules, i := []string{name}, 0; i < len(modules); i++ {
		for _, match := range staticImport.FindAllSubmatch(files[modules[i]].plain(), -1) {
			imported := path.Join(path.Dir(modules[i]), string(match[1]))
			if _, exists := files[imported]; exists && !slices.Contains(modules, imported) {
				modules = append(modules, imported)
				fmt.Fprintf(&b, "import '%s%s';\n", root, imported)
			}
		}
	}
	fmt.Fprintf(&b, "Object.assign(served, { server: new URL('../..', import.meta.url).href, hlsjs: '%s' });\n", hlsjsSource)
	return []byte(b.String())
}
